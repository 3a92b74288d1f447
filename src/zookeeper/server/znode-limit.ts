import type { Host } from "../../host/host.ts";
import { Fill, StateLimit } from "../../host/state-limits.ts";
import { toHex } from "../protocol/ids.ts";
import type { Growth, Origin } from "../tree/prepare.ts";
import type { DataTree } from "../tree/tree.ts";

/** Estimates of the memory, without paths and data. */
const ZNODE_BYTES = 220;
const SESSION_BYTES = 300;
/** A znode's data may always grow by this much, as a counter or a list of ids does. */
const FREE_GROWTH_BYTES = 64;

/**
 * The znodes, under any chroot, without which Kafka cannot elect leaders, register brokers or delete anything. Brokers
 * limit the topics among them.
 */
const KAFKA_PATH = new RegExp(
  "/(brokers/|controller(_epoch)?$|config/(changes|topics|brokers)/|" +
    "admin/(delete_topics/|reassign_partitions$|preferred_replica_election$)|(feature|migration|latest_producer_id_block)$|" +
    "(isr_change|log_dir_event)_notification/|kafka-acl(-extended)?-changes/)",
);

/** Decides, on a leader or standalone member, whether a write may make the tree larger. */
export class ZnodeLimit {
  readonly limit: StateLimit;
  readonly #tree: DataTree;

  constructor(host: Host, tree: DataTree) {
    this.#tree = tree;
    this.limit = new StateLimit(host, "znodes", {
      bytes: () =>
        tree.nodeCount * ZNODE_BYTES + tree.approximateDataSize + tree.acls.bytes + tree.sessions.size * SESSION_BYTES,
    });
  }

  admits(growth: Growth, path: string, bytes: number, { ids, sessionId }: Origin): boolean {
    // Spares the writes of most ensembles the work below.
    if (this.limit.fill < Fill.recovered / 2 || KAFKA_PATH.test(path)) return true;
    if (growth === "data" && bytes <= (this.#tree.find(path)?.data?.length ?? 0) + FREE_GROWTH_BYTES) return true;
    const clientHost = ids.find(({ scheme }) => scheme === "ip")?.id ?? "";
    const client = { clientHost, clientId: `session 0x${toHex(sessionId)}, writing ${path}` };
    return this.limit.admits(client, growth === "znode" ? Fill.full : Fill.reserve, bytes);
  }
}
