import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { assert } from "../../lib/assert.ts";
import type { Family } from "../../lib/metrics.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { toHex } from "../protocol/ids.ts";
import { withMemberSecurity, type MemberSecurity } from "../security/member-security.ts";
import type { AdminView } from "./admin-commands.ts";
import { announceServing, NO_CLIENT_PORT } from "./client-port.ts";
import { LocalCommitter } from "./local-committer.ts";
import { MemberData } from "./member-data.ts";
import { memberFamilies } from "./metrics.ts";
import { Primary } from "./primary.ts";
import { ClientServer } from "./server.ts";
import { SessionIds } from "./session-ids.ts";

/** The server id used in session ids. The four-letter word conf reports 0 regardless. */
const SERVER_ID = 1;

/** A standalone ZooKeeper server, with no ensemble. Source: ZooKeeperServerMain. */
export class StandaloneMember {
  readonly #data: MemberData;
  readonly #server: ClientServer;
  readonly #noPort: Condition;

  private constructor(host: Host, data: MemberData, server: ClientServer) {
    this.#noPort = new Condition(host, host.log, { lasting: true });
    this.#data = data;
    this.#server = server;
  }

  /**
   * Resolves once the member is serving clients. Rejects with the errors of `MemberData.open`, and with bind errors
   * such as EADDRINUSE.
   */
  static async start(host: Host, config: MemberConfig): Promise<StandaloneMember> {
    assert(config.mode === "standalone", "StandaloneMember requires a standalone config");
    return withMemberSecurity(host, config, (security) => StandaloneMember.#open(host, config, security));
  }

  static async #open(host: Host, config: MemberConfig, security: MemberSecurity): Promise<StandaloneMember> {
    const server = new ClientServer(host, config, security);
    const data = await MemberData.open(host, config, server);
    const member = new StandaloneMember(host, data, server);
    try {
      await member.#start(host, config);
      return member;
    } catch (error) {
      await member.close();
      throw error;
    }
  }

  /** Undefined if no client port is configured. */
  get clientPort(): number | undefined {
    return this.#server.port;
  }

  /** The member's metric families. */
  get families(): readonly Family[] {
    return memberFamilies(this.#server, this.#data.database);
  }

  /** What the AdminServer reports. */
  get adminView(): AdminView {
    return { server: this.#server, slowSyncs: this.#data.database.slowSyncs };
  }

  /** Why the member is not ready for clients; undefined if it is serving. */
  get unready(): string | undefined {
    if (this.#server.role === undefined) return "it is stopping";
    return this.#server.port === undefined ? NO_CLIENT_PORT : undefined;
  }

  /** All acknowledged transactions are durable. Sessions survive a restart until they time out. */
  async close(): Promise<void> {
    this.#noPort.close();
    await this.#server.close();
    await this.#data.close();
  }

  async #start(host: Host, config: MemberConfig): Promise<void> {
    const { database } = this.#data;
    for (const session of database.tree.closeUnknownSessions())
      host.log.warn("Deleted ephemeral znodes of an unknown session", { session: `0x${toHex(session)}` });
    if (await database.hasRoomForSnapshot()) await database.takeSnapshot();
    this.#server.serve(
      new Primary(host, {
        mode: "standalone",
        config,
        shares: 1,
        database,
        policy: this.#server.policy,
        znodeLimit: this.#server.znodeLimit,
        sessionIds: new SessionIds(SERVER_ID, host.clock.wallMs()),
        lastZxid: database.tree.lastZxid,
        committer: new LocalCommitter(database),
        mntrValues: () => ({}),
      }),
    );
    await this.#server.listen();
    announceServing(host.log, this.#noPort, this.#server.port, { mode: "standalone" });
    this.#data.startMaintenance();
  }
}
