import { makeDirectoryDurably } from "../host/durable-directory.ts";
import type { Host } from "../host/host.ts";
import type { MemberConfig } from "../zookeeper/config/member-config.ts";
import { juteLimits } from "../zookeeper/jute/limits.ts";
import { EpochFiles } from "../zookeeper/store/epochs.ts";
import { copyName, VERSION_DIRECTORY } from "../zookeeper/store/file-names.ts";
import { readHistory, type StoredHistory } from "../zookeeper/store/read-history.ts";
import { writeSnapshot } from "../zookeeper/store/snapshots.ts";
import { DataTree } from "../zookeeper/tree/tree.ts";
import { unlessMissing } from "./broker-disks.ts";
import { clustersIn, writeMetadata } from "./metadata-tree.ts";
import type { NewMetadata } from "./orders.ts";
import { refusal, type History } from "./report.ts";

/** Reads and replaces a member's data directories. */

export function directoriesOf({ dataDir, dataLogDir }: MemberConfig): string[] {
  return [...new Set([dataDir, dataLogDir])];
}

/** The member's own history, and the copies that it, a deploy or an earlier recovery has kept. */
export async function readHistories(host: Host, config: MemberConfig): Promise<History[]> {
  const copies = ((await unlessMissing(host.disk.readDirectory(config.dataDir))) ?? [])
    .filter(({ name, kind }) => kind === "directory" && name.startsWith(`${VERSION_DIRECTORY}.`))
    .map(({ name }) => name);
  const histories: History[] = [];
  for (const name of [VERSION_DIRECTORY, ...copies.toSorted()]) {
    const { tree, damage } = await read(host, config, name);
    histories.push({ name, zxid: tree.lastZxid, damage, clusters: clustersIn(tree) });
  }
  return histories;
}

export async function replaceHistory(host: Host, config: MemberConfig, metadata: NewMetadata): Promise<void> {
  const { base } = metadata;
  const tree = base === undefined ? newTree(config) : (await read(host, config, base.name)).tree;
  if (base !== undefined && tree.lastZxid !== base.zxid)
    throw refusal(`${config.dataDir}/${base.name} has changed since the plan was made. Run the command again`);
  writeMetadata(tree, metadata, Math.floor(host.clock.wallMs()));
  await install(host, config, tree);
}

/** `dataDir` is that of another member on this machine, which has just got its history from `replaceHistory`. */
export async function copyHistory(host: Host, config: MemberConfig, dataDir: string): Promise<void> {
  await install(host, config, (await read(host, { ...config, dataDir, dataLogDir: dataDir }, VERSION_DIRECTORY)).tree);
}

/** The new history is complete before the old one is moved. If this is cut off in between, the next run finds both. */
async function install(host: Host, config: MemberConfig, tree: DataTree): Promise<void> {
  const { disk, clock } = host;
  const staged = `${config.dataDir}/${copyName("recovered", clock.wallMs())}`;
  await makeDirectoryDurably(disk, staged);
  await EpochFiles.load(disk, staged, tree.lastZxid);
  await writeSnapshot(host, staged, tree, () => true);
  await setHistoryAside(host, config);
  await disk.rename(staged, `${config.dataDir}/${VERSION_DIRECTORY}`);
  await disk.syncDirectory(config.dataDir);
  await makeDirectoryDurably(disk, `${config.dataLogDir}/${VERSION_DIRECTORY}`);
}

/** The snapshots go first, because a member refuses to start on logs alone. */
export async function setHistoryAside({ disk, clock }: Host, config: MemberConfig): Promise<void> {
  const name = copyName("before", clock.wallMs());
  for (const directory of directoriesOf(config)) {
    if ((await disk.stat(`${directory}/${VERSION_DIRECTORY}`)) === undefined) continue;
    await disk.rename(`${directory}/${VERSION_DIRECTORY}`, `${directory}/${name}`);
    await disk.syncDirectory(directory);
  }
}

function read(host: Host, config: MemberConfig, name: string): Promise<StoredHistory> {
  return readHistory(
    host,
    { snapshots: `${config.dataDir}/${name}`, logs: `${config.dataLogDir}/${name}` },
    { limits: juteLimits(config.juteMaxbuffer, config.juteMaxbufferExtrasize), newTree: () => newTree(config) },
  );
}

function newTree(config: MemberConfig): DataTree {
  return new DataTree(
    { extendedTypes: config.extendedTypesEnabled, emulate353Ttl: config.emulate353TTLNodes },
    { watchEvent: () => undefined, quotaExceeded: () => undefined },
  );
}
