import type { Host } from "../../host/host.ts";
import { Fill, StateLimit, type StateClient } from "../../host/state-limits.ts";
import { toHex, type SessionId } from "../protocol/ids.ts";
import type { Id } from "../protocol/records.ts";
import type { Growth, Origin } from "../tree/prepare.ts";
import type { ReadContext } from "../tree/read.ts";
import type { DataTree } from "../tree/tree.ts";
import type { Watches } from "../tree/watches.ts";

/** Estimates of the memory, without paths and data. */
const ZNODE_BYTES = 220;
const SESSION_BYTES = 300;
const WATCH_BYTES = 130;
/** A znode's data may always grow by this much, as a counter or a list of ids does. */
const FREE_GROWTH_BYTES = 64;

/**
 * The znodes, under any chroot, without which Kafka cannot elect leaders, register brokers or delete anything. Brokers
 * limit the topics among them.
 */
const KAFKA_PATH = new RegExp(
  "/(brokers/|controller(_epoch)?$|config/changes/|" +
    "admin/(delete_topics/|reassign_partitions$|preferred_replica_election$)|(feature|migration|latest_producer_id_block)$|" +
    "(isr_change|log_dir_event)_notification/|kafka-acl(-extended)?-changes/)",
);
/** What a broker creates when it starts, also the first time that it has an authorizer. */
const KAFKA_ROOT = new RegExp(
  "/(brokers|consumers|cluster(/id)?|admin(/delete_topics)?|config(/(changes|topics|clients|users|brokers))?|" +
    "(isr_change|log_dir_event)_notification|kafka-acl(-extended)?(-changes)?|kafka-acl(-extended/prefixed)?(/[A-Za-z]+)?)$",
);
/** Ordinary configs can always be written, so that retention can be lowered. */
const KAFKA_CONFIG = /\/config\/(topics|brokers)\//;
const KAFKA_CONFIG_BYTES = 4096;

function isKafkaPath(path: string): boolean {
  return KAFKA_PATH.test(path) || KAFKA_ROOT.test(path);
}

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
    if (this.limit.fill < Fill.recovered / 2 || isKafkaPath(path)) return true;
    if (bytes <= KAFKA_CONFIG_BYTES && KAFKA_CONFIG.test(path)) return true;
    if (growth === "data" && bytes <= (this.#tree.find(path)?.data?.length ?? 0) + FREE_GROWTH_BYTES) return true;
    const client = clientOf(ids, sessionId, `writing ${path}`);
    return this.limit.admits(client, growth === "znode" ? Fill.full : Fill.reserve, bytes);
  }
}

/** Decides, on any member, whether a read may leave a watch on an existing znode. */
export class WatchLimit {
  readonly limit: StateLimit;

  constructor(host: Host, watches: () => Watches | undefined) {
    const countOf = (all: Watches | undefined): number => (all === undefined ? 0 : all.data.size + all.child.size);
    this.limit = new StateLimit(host, "watches", { bytes: () => countOf(watches()) * WATCH_BYTES });
  }

  admits(path: string, { ids, session }: ReadContext): boolean {
    if (this.limit.fill < Fill.recovered / 2 || isKafkaPath(path)) return true;
    return this.limit.admits(clientOf(ids, session, `watching ${path}`));
  }
}

function clientOf(ids: readonly Id[], session: SessionId, action: string): StateClient {
  const clientHost = ids.find(({ scheme }) => scheme === "ip")?.id ?? "";
  return { clientHost, clientId: `session 0x${toHex(session)}, ${action}` };
}
