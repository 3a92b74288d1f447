import type { Reader } from "../../codec/reader.ts";
import type { Host } from "../../host/host.ts";
import { PeerTimeout } from "../../host/peer-timeout.ts";
import { OperationalError } from "../../lib/error.ts";
import { ZooKeeperClient, type Outcome, type ZooKeeperClientOptions } from "../../zookeeper/client/client.ts";
import { ErrorCode, type OpCode } from "../../zookeeper/client/vocabulary.ts";
import type { Watch } from "../../zookeeper/client/watches.ts";

/** As long as Kafka's brokers wait, which outlasts an election after the pause of an Apache leader. */
const WAIT_MS = 18_000;
/** That of Kafka's scripts. */
const SESSION_TIMEOUT_MS_MAX = 30_000;
/** What our brokers allow by default. */
const CONNECT_TIMEOUT_MS_MIN = 6000;

/** A member that hangs may cost a whole connect timeout while the others elect, so the wait has room for several. */
function timeoutsFor(waitMs: number): Pick<ZooKeeperClientOptions, "sessionTimeoutMs" | "connectTimeoutMs"> {
  const sessionTimeoutMs = Math.min(waitMs, SESSION_TIMEOUT_MS_MAX);
  const connectTimeoutMs = Math.min(sessionTimeoutMs, Math.max(CONNECT_TIMEOUT_MS_MIN, waitMs / 3));
  return { sessionTimeoutMs, connectTimeoutMs };
}

export interface ToolSessionOptions extends Pick<ZooKeeperClientOptions, "connect" | "security" | "aclFor"> {
  /** How long ZooKeeper may be silent. Set it only for a user's timeout, Apache's scripts, and what must be brief. */
  readonly waitMs?: number | undefined;
}

/**
 * A tool's session with ZooKeeper. It starts to connect at once, and waits for as long as responses keep arriving. After
 * a silence it ends, and requests reject with ERR_UNREACHABLE, or with ERR_OTHER_CLUSTER if a stranger has responded.
 */
export class ToolSession extends ZooKeeperClient {
  readonly #connect: string;
  readonly #waitMs: number;
  readonly #silence: PeerTimeout;
  #awaited = 0;
  #failure: OperationalError | undefined;

  constructor(host: Host, { waitMs = WAIT_MS, ...options }: ToolSessionOptions) {
    super(host, { ...options, ...timeoutsFor(waitMs) });
    this.#connect = options.connect;
    this.#waitMs = waitMs;
    this.#silence = new PeerTimeout(host, () => {
      this.#failure = this.unreachable();
      void this.abandon();
    });
    this.start();
  }

  /** Rejects like a request, and also if the login fails. */
  async connect(): Promise<void> {
    if (this.state === "connected") return;
    if (!(await this.#await(this.whenConnected()))) throw this.#failure ?? this.unreachable();
  }

  /** Why ZooKeeper does not serve this session. */
  unreachable(): OperationalError {
    if (this.refusal !== undefined) return this.refusal;
    const waited = this.state === "authFailed" ? "" : ` within ${this.#waitMs / 1000} s`;
    const reason = this.state === "connected" ? "its member does not respond" : this.failures;
    return new OperationalError(
      "ERR_UNREACHABLE",
      `no ZooKeeper member reachable at ${this.#connect}${waited} (${reason})`,
    );
  }

  protected override async request<T>(
    type: OpCode,
    body: Buffer,
    decode: (reader: Reader) => T,
    watch?: Watch,
  ): Promise<Outcome<T>> {
    const outcome = await this.#await(super.request(type, body, decode, watch));
    const isLost = !outcome.ok && outcome.code === ErrorCode.connectionLoss;
    const failure = this.#failure ?? this.refusal;
    if (isLost && failure !== undefined) throw failure;
    return outcome;
  }

  async #await<T>(response: Promise<T>): Promise<T> {
    if (this.#awaited++ === 0) this.#silence.start(this.#waitMs);
    const value = await response;
    if (--this.#awaited === 0) this.#silence.close();
    else this.#silence.start(this.#waitMs);
    return value;
  }
}

/** Runs `work` in a session of its own, and closes it. */
export async function withToolSession<T>(
  host: Host,
  options: ToolSessionOptions,
  work: (session: ToolSession) => Promise<T>,
): Promise<T> {
  const session = new ToolSession(host, options);
  try {
    return await work(session);
  } finally {
    await session.close();
  }
}
