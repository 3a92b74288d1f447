import { makeDirectoryDurably } from "../../host/durable-directory.ts";
import type { Host } from "../../host/host.ts";
import { assert } from "../../lib/assert.ts";
import type { MemberConfig } from "../../zookeeper/config/member-config.ts";
import { juteLimits } from "../../zookeeper/jute/limits.ts";
import { counterOf, makeZxid, zxid } from "../../zookeeper/protocol/ids.ts";
import { EpochFiles, readRecoveryMark } from "../../zookeeper/store/epochs.ts";
import { copyName, VERSION_DIRECTORY } from "../../zookeeper/store/file-names.ts";
import { readHistory, type StoredHistory } from "../../zookeeper/store/read-history.ts";
import { writeSnapshot } from "../../zookeeper/store/snapshots.ts";
import { DataTree } from "../../zookeeper/tree/tree.ts";
import { unlessMissing } from "./broker-disks.ts";
import type { NewMetadata } from "./orders.ts";
import { refusal, type History } from "./report.ts";
import { clustersIn } from "./tree/read.ts";
import { writeMetadata } from "./tree/write.ts";

/** Reads and replaces a member's data directories. */

/** About 8 MB, which is half of what a report may take over ssh. */
const ACCESS_ENTRIES_MAX = 40_000;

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
    const recoveredFrom = await readRecoveredFrom(host, `${config.dataDir}/${name}`, tree);
    histories.push({ name, zxid: tree.lastZxid, recoveredFrom, damage, clusters: clustersIn(tree) });
  }
  limitAccessEntries(histories);
  return histories;
}

async function readRecoveredFrom({ disk }: Host, directory: string, tree: DataTree): Promise<number | undefined> {
  const mark = await readRecoveryMark(disk, directory);
  if (mark === undefined) return undefined;
  return tree.lastZxid === makeZxid(mark.epoch, 0) ? mark.from : undefined;
}

function limitAccessEntries(histories: readonly History[]): void {
  let room = ACCESS_ENTRIES_MAX;
  for (const cluster of histories.flatMap(({ clusters }) => clusters)) {
    const { acls = [], entities = [] } = cluster.access ?? {};
    room -= acls.length + entities.length;
    if (room < 0) delete cluster.access;
  }
}

export async function replaceHistory(host: Host, config: MemberConfig, metadata: NewMetadata): Promise<void> {
  const { base } = metadata;
  const tree = base === undefined ? newTree(config) : (await read(host, config, base.name)).tree;
  if (base !== undefined && tree.lastZxid !== base.zxid)
    throw refusal(`${config.dataDir}/${base.name} has changed since the plan was made. Run the command again`);
  writeMetadata(tree, metadata, Math.floor(host.clock.wallMs()));
  // A later run compares with this copy, to tell what the operator has changed since.
  await writeHistory(host, `${config.dataDir}/${copyName("after", host.clock.wallMs())}`, tree, metadata.recoveredFrom);
  await install(host, config, tree, metadata.recoveredFrom);
}

/** `dataDir` is that of another member on this machine, which has just got its history from `replaceHistory`. */
export async function copyHistory(host: Host, config: MemberConfig, dataDir: string): Promise<void> {
  const { tree, damage } = await read(host, { ...config, dataDir, dataLogDir: dataDir }, VERSION_DIRECTORY);
  const isAsWritten = tree.lastZxid > 0 && counterOf(tree.lastZxid) === 0;
  if (damage !== undefined || !isAsWritten)
    throw refusal(`${dataDir} no longer has the data that was just written to it. Run the command again`);
  await install(host, config, tree, await readRecoveredFrom(host, `${dataDir}/${VERSION_DIRECTORY}`, tree));
}

/** The new history is complete before the old one is moved. If this is cut off in between, the next run finds both. */
async function install(
  host: Host,
  config: MemberConfig,
  tree: DataTree,
  recoveredFrom: number | undefined,
): Promise<void> {
  assert(counterOf(tree.lastZxid) === 0, "a recovered history begins an epoch, so that others get it as a snapshot");
  const { disk, clock } = host;
  const staged = `${config.dataDir}/${copyName("recovered", clock.wallMs())}`;
  await writeHistory(host, staged, tree, recoveredFrom);
  await setHistoryAside(host, config);
  await disk.rename(staged, `${config.dataDir}/${VERSION_DIRECTORY}`);
  await disk.syncDirectory(config.dataDir);
  await makeDirectoryDurably(disk, `${config.dataLogDir}/${VERSION_DIRECTORY}`);
}

async function writeHistory(
  host: Host,
  directory: string,
  tree: DataTree,
  recoveredFrom: number | undefined,
): Promise<void> {
  await makeDirectoryDurably(host.disk, directory);
  const epochs = await EpochFiles.load(host.disk, directory, tree.lastZxid);
  if (recoveredFrom !== undefined) await epochs.markRecovered(zxid(recoveredFrom));
  await writeSnapshot(host, directory, tree, () => true);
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
