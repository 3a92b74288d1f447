import { GroupMember } from "../../src/kafka/client/consumer/group-member.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { ignoreOperational } from "../../src/lib/error.ts";
import { REQUEST_MS_MAX } from "../../test/support/busy/replay-connection.ts";
import { ownClientOptions } from "../../test/support/clusters/own-client.ts";
import { TOPIC } from "./scenario.ts";

const MEMBERS = 200;
const GROUPS = 20;
/** The defaults of the Java consumer of Kafka 2.7.1. */
const TIMEOUTS = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 300_000 } as const;
const HEARTBEAT_MS = 3000;
/** Java's reconnect backoff grows from 50 ms to a second. */
const BACKOFF_MS = 500;

/** With our client's usual backoff, the members of a dead coordinator would take a fifth of two cores. */
class BackingOffClient extends KafkaClient {
  override pause(ms: number): Promise<void> {
    return super.pause(Math.max(ms, BACKOFF_MS));
  }
}

/** Members of classic groups, each with its own connections. They send heartbeats and rejoin, but do not fetch. */
export class Members {
  /** How often a coordinator no longer knew a member. */
  expelled = 0;
  readonly #clients: KafkaClient[];
  /** The time of each member's last successful heartbeat. */
  readonly #confirmedMs = Array.from({ length: MEMBERS }, () => -Infinity);
  #isStopped = false;

  constructor(bootstrap: string) {
    const options = ownClientOptions(bootstrap, "member", REQUEST_MS_MAX);
    this.#clients = Array.from({ length: MEMBERS }, () => new BackingOffClient(options));
    for (const [index, client] of this.#clients.entries()) void this.#run(index, client).catch(ignoreOperational);
  }

  areAllConfirmedSince(sinceMs: number): boolean {
    return this.#confirmedMs.every((ms) => ms >= sinceMs);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  async #run(index: number, client: KafkaClient): Promise<void> {
    const member = new GroupMember(client, { groupId: `group-${index % GROUPS}`, topics: [TOPIC], ...TIMEOUTS });
    await client.pause((HEARTBEAT_MS * (index % GROUPS)) / GROUPS);
    let { memberId } = await member.join();
    while (!this.#isStopped) {
      // A heartbeat fails only after it was retried for a whole session, so the next needs no pause.
      const outcome = await member.heartbeat().catch(ignoreOperational);
      if (outcome === "ok") {
        this.#confirmedMs[index] = performance.now();
        await client.pause(HEARTBEAT_MS);
      } else if (outcome === "rejoin") {
        await member.join();
        if (member.memberId !== memberId) this.expelled++;
        memberId = member.memberId;
      }
    }
  }
}
