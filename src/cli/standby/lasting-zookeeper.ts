import { ToolSession } from "../../admin/zookeeper/tool-session.ts";
import type { ZooKeeperAccess } from "../../disaster-recovery/backup/transfer.ts";
import type { Host } from "../../host/host.ts";
import { within } from "../../host/wait.ts";
import type { Step } from "../../kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import { formatAddress } from "../../lib/network/address.ts";
import type { ConnectString } from "../../zookeeper/client/connect-string.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { scriptSessionOptions } from "../kafka/with-zookeeper.ts";

/** How long a member may take to confirm the end of a session, which otherwise expires. */
const CLOSE_MS_MAX = 1000;

/** One session for many steps, because each new one costs round trips and two writes. A session that fails is replaced. */
export class LastingZooKeeper implements ZooKeeperAccess {
  readonly #host: Host;
  readonly #connect: string;
  readonly #security: ZooKeeperSecurity;
  readonly #timeoutMs: number;
  #session: ToolSession | undefined;
  /** The session that was opened after a silence. */
  #replacement: ToolSession | undefined;
  #isClosed = false;

  constructor(host: Host, { servers, chroot }: ConnectString, security: ZooKeeperSecurity, timeoutMs: number) {
    this.#host = host;
    this.#connect = servers.map(formatAddress).join(",") + chroot;
    this.#security = security;
    this.#timeoutMs = timeoutMs;
  }

  /** The timeout applies to each response. */
  async run<T>(step: Step<T>): Promise<T> {
    if (this.#isClosed) throw new OperationalError("ECONNABORTED", "the ZooKeeper client was closed locally");
    if (this.#session?.isActive !== true) this.#session = this.#open();
    const client = this.#session;
    // Only the first step of an outage waits, so that records go on being copied.
    if (client === this.#replacement && client.session === undefined) throw client.unreachable();
    try {
      return await new ZooKeeperSession(client).run(step);
    } catch (error) {
      const isFirstToNotice = errorCode(error) === "ERR_UNREACHABLE" && this.#session === client;
      if (isFirstToNotice && !this.#isClosed) this.#session = this.#replacement = this.#open();
      throw error;
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const client = this.#session;
    if (client === undefined) return;
    await within(this.#host.timers, CLOSE_MS_MAX, client.close());
    await client.abandon();
  }

  #open(): ToolSession {
    return new ToolSession(this.#host, scriptSessionOptions(this.#connect, this.#security, this.#timeoutMs));
  }
}
