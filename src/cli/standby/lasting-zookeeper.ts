import { ToolSession } from "../../admin/zookeeper/tool-session.ts";
import { orFailure } from "../../disaster-recovery/backup/save/attempts.ts";
import type { ZooKeeperAccess } from "../../disaster-recovery/backup/transfer.ts";
import type { Host } from "../../host/host.ts";
import { within } from "../../host/wait.ts";
import type { Step } from "../../kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { OperationalError } from "../../lib/error.ts";
import { formatAddress } from "../../lib/network/address.ts";
import type { ConnectString } from "../../zookeeper/client/connect-string.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { scriptSessionOptions } from "../kafka/with-zookeeper.ts";

/** How long a member may take to confirm the end of a session, which otherwise expires. */
const CLOSE_MS_MAX = 1000;

/** One session for many steps, because each new one costs round trips and two writes. A session that fails is replaced. */
export class LastingZooKeeper implements ZooKeeperAccess {
  readonly required = true;
  readonly #host: Host;
  readonly #connect: string;
  readonly #security: ZooKeeperSecurity;
  readonly #timeoutMs: number;
  #session: ZooKeeperSession | undefined;
  /** The session that was opened after a timeout. */
  #replacement: ZooKeeperSession | undefined;
  #isClosed = false;

  constructor(host: Host, { servers, chroot }: ConnectString, security: ZooKeeperSecurity, timeoutMs: number) {
    this.#host = host;
    this.#connect = servers.map(formatAddress).join(",") + chroot;
    this.#security = security;
    this.#timeoutMs = timeoutMs;
  }

  /** The timeout applies to each round trip. */
  async run<T>(step: Step<T>): Promise<T> {
    if (this.#isClosed) throw new OperationalError("ECONNABORTED", "the ZooKeeper client was closed locally");
    const session = (this.#session ??= this.#open());
    // Only the first step of an outage waits, so that records go on being copied.
    const { state, session: established } = session.client;
    if (session === this.#replacement && state === "connecting" && established === undefined) throw this.#unreachable();
    let next = step.next();
    while (next.done !== true) {
      const requests = next.value;
      const exchange = session.client.whenConnected().then(() => session.request(requests));
      const replies = await orFailure(within(this.#host.timers, this.#timeoutMs, exchange));
      if (replies === undefined || replies instanceof Error) {
        if (this.#session === session) this.#session = undefined;
        if (replies === undefined && !this.#isClosed) this.#session ??= this.#replacement = this.#open();
        await session.client.abandon();
        throw session.client.refusal ?? replies ?? this.#unreachable();
      }
      next = step.next(replies);
    }
    return next.value;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const client = this.#session?.client;
    if (client === undefined) return;
    await within(this.#host.timers, CLOSE_MS_MAX, client.close());
    await client.abandon();
  }

  #unreachable(): OperationalError {
    return new OperationalError(
      "ERR_UNREACHABLE",
      `no ZooKeeper member at ${this.#connect} responded within ${this.#timeoutMs / 1000} s`,
    );
  }

  #open(): ZooKeeperSession {
    const { client } = new ToolSession(
      this.#host,
      scriptSessionOptions(this.#connect, this.#security, this.#timeoutMs),
    );
    return new ZooKeeperSession(client);
  }
}
