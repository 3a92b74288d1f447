import { isDeepStrictEqual } from "node:util";
import { adminOf } from "../../src/admin/admin.ts";
import {
  describeBroker,
  readBounds,
  readSettings,
  valuesFrom,
} from "../../src/disaster-recovery/backup/cluster-reads.ts";
import { downloadBackup } from "../../src/disaster-recovery/backup/remote/download.ts";
import { readConsumerOffset } from "../../src/kafka/znodes/operations.ts";
import { must } from "../../src/lib/assert.ts";
import { restore } from "../../src/disaster-recovery/restore/restore.ts";
import { MemoryStorage } from "../../test/support/simulated/memory-remote.ts";
import { toolClient } from "../kafka/transaction-clients.ts";
import { BACKUP, OffsetsSite } from "../keep-offsets/site.ts";
import { Violation } from "../zookeeper/violation.ts";
import { DAY_MS, FIRST_RETENTION_MS, GROUP, inZooKeeper, passTime, type AgingCluster } from "./aging-cluster.ts";
import type { Deletions } from "./deletions.ts";

/** What the cluster had when a complete run began. */
export interface BackedUp {
  readonly wallMs: number;
  readonly state: ReadonlyMap<string, string>;
  readonly transfers: number;
}

/** The source's disks count as two thirds full at their worst. */
const DISK_RATIO = 1.5;
/** What a restore reckons for the small files of seven logs, and the slack of three snapshots. */
const FIXED_BYTES = (7 * 32 + 3 * 64) * 1024;
/** However few its records, a segment takes a block for them and one for its time index, in the source too. */
const SEGMENT_BLOCKS_BYTES = 2 * 4096;

/** Brings the remote copy back as the runbook does, onto disks of the source's size, and compares it with the source. */
export async function drill(
  source: AgingCluster,
  deletions: Deletions,
  remote: MemoryStorage,
  last: BackedUp,
  earlier: BackedUp,
): Promise<void> {
  const check = (rule: string, found: unknown, expected: unknown): void => {
    if (isDeepStrictEqual(found, expected)) return;
    const text = JSON.stringify({ found, expected }).replaceAll(/\.{3,}/g, "");
    throw new Violation(rule, `on day ${source.day}: ${text}`);
  };
  const target = await restoreSite(source, remote, deletions.heldBytesMax);
  const { world, cluster, operator } = target;
  const valuesOf = async (topic: string): Promise<string[]> =>
    (await target.records(topic)).map(({ value }) => String(value));

  const debits = await valuesOf("debit");
  check("transactions are whole", await valuesOf("credit"), debits);
  check("committed transfers return", debits, source.transfers.slice(0, Math.max(last.transfers, debits.length)));
  check("every key has its newest value", await stateOf(target, "state"), Object.fromEntries(last.state));
  const users = await stateOf(target, "users");
  const returned = [...deletions.released].filter((key) => key in users);
  check("a released key stays deleted", returned, []);
  const missing = [...deletions.live].filter((key) => !(key in users));
  check("every live key returns", missing, []);
  const unexpired = async (site: OffsetsSite): Promise<string[]> =>
    (await site.records("events"))
      .filter(({ timestamp }) => timestamp > last.wallMs - (source.retentionDays - 0.5) * DAY_MS)
      .map(({ offset, value }) => `${offset}=${String(value)}`);
  check("records stay for as long as in the source", await unexpired(target), await unexpired(source.site));
  check("the configs return", await configsOf(target), await configsOf(source.site));
  check("a group goes on at its offset", await target.offsets(GROUP), `events-0@${source.offset}`);
  const { host } = operator;
  const inZnode = await world.settle(inZooKeeper(target, host, readConsumerOffset(GROUP, "events", 0)));
  check("an offset in ZooKeeper returns", inZnode, source.offset);

  const admin = adminOf(toolClient(cluster, operator, "until"), BACKUP.timeoutMs);
  const until = { topics: ["state"], newName: "earlier", untilMs: earlier.wallMs, wholeTransactions: false };
  await world.settle(restore(admin, { ...BACKUP, ...until }));
  check("--until gives the state of that time", await stateOf(target, "earlier"), Object.fromEntries(earlier.state));

  await world.settle(restore(admin, { ...BACKUP, topics: ["users"], newName: "held", skipDeleted: false }));
  const held = await stateOf(target, "held");
  const givenUp = [...deletions.unreleased].filter((key) => !(key in held));
  check("a release covers only the reported keys", givenUp, []);

  const missingAccounts = async (topic: string, start: number): Promise<string[]> => {
    const found = await stateOf(target, topic);
    return [...source.accounts].filter(([key, offset]) => offset >= start && !(key in found)).map(([key]) => key);
  };
  const reading = readBounds(source.site.admin, [{ topic: "accounts", partition: 0 }], { readCommitted: true });
  const { start } = must((await source.site.world.settle(reading))[0], "the partition's offsets");
  check(
    "a restore returns the keys that were lost above the log's start",
    await missingAccounts("accounts", start),
    [],
  );
  await world.settle(restore(admin, { ...BACKUP, topics: ["accounts"], newName: "all", skipDeleted: false }));
  check("a backup keeps the keys that its source has lost", await missingAccounts("all", 0), []);
}

async function restoreSite(source: AgingCluster, { files }: MemoryStorage, heldBytes: number): Promise<OffsetsSite> {
  const target = new OffsetsSite(source.site.cluster.brokers.length, source.day);
  const { world, cluster, operator } = target;
  passTime(target, source.day * DAY_MS + Math.ceil(source.site.world.nowMs));
  await target.start();
  const remote = Object.assign(new MemoryStorage(operator), { files }).folder();
  await world.settle(downloadBackup(operator.host, { ...BACKUP, remote }));
  const roomBytes = Math.ceil(DISK_RATIO * source.diskBytes) + source.segmentCount * SEGMENT_BLOCKS_BYTES + FIXED_BYTES;
  for (const { disk } of cluster.brokers) disk.options.capacityBytes = disk.files.usedBytes + roomBytes + heldBytes;
  await target.restore({ zookeeper: { run: (step) => inZooKeeper(target, operator.host, step) } });
  for (const { disk } of cluster.brokers) disk.options.capacityBytes = Infinity;
  await world.run({ forMs: FIRST_RETENTION_MS });
  return target;
}

async function stateOf(site: OffsetsSite, topic: string): Promise<Record<string, string>> {
  const newest = new Map((await site.records(topic)).map(({ key, value }) => [String(key), value]));
  return Object.fromEntries([...newest].flatMap(([key, value]) => (value === null ? [] : [[key, String(value)]])));
}

async function configsOf({ world, admin }: OffsetsSite): Promise<unknown> {
  const topics = await world.settle(readSettings(admin, ["events", "state"]));
  return [valuesFrom(await world.settle(describeBroker(admin, ""))), ...topics];
}
