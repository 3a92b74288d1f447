import {
  decodeClusterId,
  decodeControllerEpoch,
  decodeProducerIdBlock,
  encodeControllerEpoch,
} from "../kafka/znodes/cluster.ts";
import { decodeConfig } from "../kafka/znodes/config.ts";
import { decodeGeneration } from "../kafka/znodes/generation.ts";
import { paths } from "../kafka/znodes/paths.ts";
import { secureAcl } from "../kafka/znodes/security.ts";
import { decodePartitionState, decodeTopic } from "../kafka/znodes/topic.ts";
import { must } from "../lib/assert.ts";
import { OPEN_ACL } from "../zookeeper/client/operations.ts";
import { counterOf, makeZxid, zxid } from "../zookeeper/protocol/ids.ts";
import type { AclEntry } from "../zookeeper/protocol/records.ts";
import { NO_OWNER } from "../zookeeper/tree/owner.ts";
import { parentPath } from "../zookeeper/tree/paths.ts";
import type { DataTree } from "../zookeeper/tree/tree.ts";
import { encodeElection, grouped, withReplicas } from "./elections.ts";
import type { NewMetadata } from "./orders.ts";
import type { Metadata } from "./report.ts";

/** Reads and writes Kafka's znodes in a tree that no member is serving. */

/** A member's server need not have a broker that tells the chroot, so every one is read. Throws ERR_ZNODE. */
export function clustersIn(tree: DataTree): Metadata[] {
  const found: Metadata[] = [];
  const parents = [tree.root];
  for (const node of parents) {
    if (node.children?.get("brokers")?.children?.get("topics") ?? node.children?.get("controller_epoch"))
      found.push(metadataAt(tree, node === tree.root ? "" : tree.pathOf(node)));
    for (const child of node.children?.values() ?? [])
      if (child.childCount > 0 && child.name !== "brokers" && child.name !== "config") parents.push(child);
  }
  return found;
}

function metadataAt(tree: DataTree, chroot: string): Metadata {
  const children = (path: string): string[] =>
    tree
      .find(chroot + path)
      ?.children?.names()
      .toSorted() ?? [];
  let activeMs = 0;
  const read = <T>(path: string, decode: (data: Buffer, path: string) => T): T | undefined => {
    const node = tree.find(chroot + path);
    const stat = node && tree.statOf(node);
    // Only writeMetadata uses the first zxid of an epoch.
    if (stat !== undefined && counterOf(zxid(stat.mzxid)) > 0) activeMs = Math.max(activeMs, stat.mtime);
    const data = node && tree.dataOf(node);
    return data && data.length > 0 ? decode(data, path) : undefined;
  };
  const creationOf = (path: string): string | undefined => {
    const node = tree.find(chroot + path);
    return node && `${tree.stats.czxid(node.row)}@${tree.stats.ctime(node.row)}`;
  };
  const topics = children(paths.topics);
  const generationOf = (id: string): number =>
    read(paths.generation(Number(id)), (data, path) => decodeGeneration(path, data)) ?? 0;
  const found = {
    chroot,
    clusterId: read(paths.clusterId, decodeClusterId),
    controllerEpoch: read(paths.controllerEpoch, decodeControllerEpoch) ?? 0,
    lastProducerId: read(paths.producerIdBlock, decodeProducerIdBlock)?.last ?? -1,
    generations: Object.fromEntries(children(parentPath(paths.generation(0))).map((id) => [id, generationOf(id)])),
    created: creationOf(paths.clusterId),
    topics: topics.map((name) => ({
      name,
      created: creationOf(paths.topic(name)),
      configs: read(paths.config("topics", name), (data, path) => Object.fromEntries(decodeConfig(path, data))),
    })),
    partitions: topics.flatMap((topic) =>
      Array.from(
        read(paths.topic(topic), (data) => decodeTopic(topic, data).partitions) ?? [],
        ([partition, { replicas }]) => {
          const state = read(paths.partitionState(topic, partition), (data, path) =>
            decodePartitionState(path, data, 0),
          );
          return {
            topic,
            partition,
            replicas: [...replicas],
            isr: [...(state?.isr ?? [])],
            leaderEpoch: state?.leaderEpoch ?? 0,
          };
        },
      ),
    ),
  };
  return { ...found, activeMs };
}

/** Also ends all sessions, and with them the registrations of the brokers and the controller. */
export function writeMetadata(tree: DataTree, metadata: NewMetadata, wallMs: number): void {
  const { chroot, owners, controllerEpoch } = metadata;
  const now = makeZxid(metadata.epoch, 0);
  const aclOf = (path: string): readonly AclEntry[] =>
    owners === undefined
      ? OPEN_ACL
      : secureAcl(path.slice(chroot.length)).flatMap((entry) =>
          entry.id.scheme === "auth" ? owners.map((id) => ({ perms: entry.perms, id })) : [entry],
        );
  const create = (path: string, data: Buffer | null, created?: string): void => {
    if (tree.find(parentPath(path)) === undefined) create(parentPath(path), null);
    const [czxid = now, ctime = wallMs] = created?.split("@").map(Number) ?? [];
    tree.create({ path, data, acl: aclOf(path), owner: NO_OWNER, parentCVersion: -1 }, zxid(czxid), ctime);
  };
  const put = (path: string, data: Buffer, created?: string): void => {
    // A znode with another identity is an earlier topic's.
    if (created !== undefined) tree.delete(chroot + path, now);
    const node = tree.find(chroot + path);
    if (node === undefined) create(chroot + path, data, created);
    else tree.setData(chroot + path, data, tree.statOf(node).version + 1, now, wallMs);
  };
  tree.lastZxid = now;
  tree.sessions.clear();
  tree.closeUnknownSessions();
  for (const { path, data, created, keepsExisting = false } of metadata.znodes)
    if (!keepsExisting || tree.find(chroot + path) === undefined) put(path, Buffer.from(data), created);
  put(paths.controllerEpoch, encodeControllerEpoch(controllerEpoch));
  const written = new Set(metadata.znodes.map(({ path }) => path));
  for (const [topic, elections] of grouped(metadata.elections, (one) => one.topic)) {
    const path = paths.topic(topic);
    if (written.has(path)) tree.delete(chroot + paths.deleteTopic(topic), now);
    put(path, withReplicas(topic, tree.dataOf(must(tree.find(chroot + path), path)), elections));
    for (const one of elections) put(paths.partitionState(topic, one.partition), encodeElection(one, controllerEpoch));
  }
}
