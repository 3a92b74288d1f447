import type { StateClient } from "../../host/state-holders.ts";
import { Fill, type StateLimit, type StatePool } from "../../host/state-limits.ts";
import { toHex, type SessionId } from "../protocol/ids.ts";
import type { Id } from "../protocol/records.ts";
import type { Growth, Origin } from "../tree/prepare.ts";
import type { ReadContext } from "../tree/read.ts";
import type { DataTree } from "../tree/tree.ts";
import { WatchMode, type Watches } from "../tree/watches.ts";

/** About what one more takes, without its path and data. */
const ZNODE_BYTES = 160;
const WATCH_BYTES = 130;
/** It is routine for data to grow as a counter or a list of ids does, and for a znode to get another short ACL. */
const ROUTINE_BYTES = { znode: 0, ephemeral: 0, data: 64, acl: 1024 } as const;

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
/** What an operator changes in order to stop a client: ACLs, users, quotas and other configs. */
const OPERATOR_PATH = /\/(kafka-acl(-extended)?|config\/(topics|brokers|users|clients|ips|groups))(\/|$)/;
/** The part of the pool by which those may grow once it is full, however full it is and whoever has filled it. */
const OPERATOR_PART = 0.05;
/** Below this fill, holders are not counted, which spares the requests of most ensembles that work. */
const UNCOUNTED_FILL = 0.2;

function isKafkaPath(path: string): boolean {
  return KAFKA_PATH.test(path) || KAFKA_ROOT.test(path);
}

/** Decides, on a leader or standalone member, whether a write may make the tree larger. */
export class ZnodeLimit {
  readonly #pool: StatePool;
  readonly #limit: StateLimit;
  readonly #tree: () => DataTree | undefined;
  /** What the operator has added since the pool became full. */
  #operatorBytes = 0;

  constructor(pool: StatePool, tree: () => DataTree | undefined) {
    this.#pool = pool;
    this.#tree = tree;
    this.#limit = pool.add("znodes", { bytes: () => tree()?.bytes ?? 0 });
  }

  admits(growth: Growth, { ids, sessionId }: Origin): boolean {
    const { kind, path, data } = growth;
    const { fill } = this.#pool;
    if (fill < Fill.near) this.#operatorBytes = 0;
    if (fill < UNCOUNTED_FILL || isKafkaPath(path)) return true;
    if ((data?.length ?? 0) <= KAFKA_CONFIG_BYTES && KAFKA_CONFIG.test(path)) return true;
    const addedBytes = this.#addedBytes(growth);
    if (addedBytes <= 0) return true;
    if (OPERATOR_PATH.test(path) && this.#admitsOperator(addedBytes)) return true;
    const client = clientOf(ids, sessionId, `writing ${path}`);
    const dataBytesBefore = kind === "data" ? this.#dataBytes(path) : -1;
    const isRoutine = addedBytes <= ROUTINE_BYTES[kind];
    // Few keys for a znode, so that data that shrinks and grows again does not add up.
    const step = isRoutine ? Math.floor(dataBytesBefore / ROUTINE_BYTES.data) : "";
    const entry = {
      key: `${kind}${step} ${path}`,
      bytes: addedBytes,
      exists: () => this.#dataBytes(path) > dataBytesBefore,
    };
    if (kind === "znode") return this.#limit.admits(client, "new", entry);
    return this.#limit.admits(client, isRoutine ? "routine" : "more", entry);
  }

  #addedBytes({ kind, path, data, acl }: Growth): number {
    const tree = this.#tree();
    const dataBytes = data?.length ?? 0;
    if (acl === null) return dataBytes - this.#dataBytes(path);
    if (kind === "acl") return tree?.acls.growth(acl, tree.find(path)?.acl) ?? 0;
    return ZNODE_BYTES + path.length + dataBytes + (tree?.acls.growth(acl) ?? 0);
  }

  /** -1 if the znode does not exist. */
  #dataBytes(path: string): number {
    const node = this.#tree()?.find(path);
    return node === undefined ? -1 : (node.data?.length ?? 0);
  }

  #admitsOperator(addedBytes: number): boolean {
    const pool = this.#pool;
    if (pool.usedBytes + addedBytes < pool.bytes) return true;
    if (this.#operatorBytes + addedBytes > OPERATOR_PART * pool.bytes) return false;
    this.#operatorBytes += addedBytes;
    return true;
  }
}

/** Decides, on any member, whether a read may leave a watch on an existing znode. */
export class WatchLimit {
  readonly #pool: StatePool;
  readonly #limit: StateLimit;
  readonly #watches: () => Watches | undefined;

  constructor(pool: StatePool, watches: () => Watches | undefined) {
    this.#watches = watches;
    this.#pool = pool;
    this.#limit = pool.add("watches", { bytes: () => watches()?.bytes ?? 0 });
  }

  admits(path: string, { ids, session, watcher }: ReadContext): boolean {
    if (this.#pool.fill < UNCOUNTED_FILL || isKafkaPath(path)) return true;
    const exists = (): boolean => {
      const { data, child } = this.#watches() ?? {};
      return [data, child].some((table) => table?.has(path, watcher, WatchMode.once) === true);
    };
    const entry = { key: `${session} ${path}`, bytes: WATCH_BYTES, exists };
    return this.#limit.admits(clientOf(ids, session, `watching ${path}`), "new", entry);
  }
}

function clientOf(ids: readonly Id[], session: SessionId, action: string): StateClient {
  const clientHost = ids.find(({ scheme }) => scheme === "ip")?.id ?? "";
  return { clientHost, clientId: `session 0x${toHex(session)}, ${action}` };
}
