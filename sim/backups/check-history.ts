import { isDeepStrictEqual } from "node:util";
import { readManifest, type TopicCopy } from "../../src/disaster-recovery/backup/format/manifest.ts";
import { copyAsOf, findPastRun } from "../../src/disaster-recovery/restore/select/past-runs.ts";
import { World } from "../../src/host/sim/world.ts";
import { must } from "../../src/lib/assert.ts";
import { restoreDisk } from "../operators/disk-copy.ts";
import { Violation } from "../zookeeper/violation.ts";
import { DIRECTORY, type BackupRun } from "./operator.ts";

const RULE = "--until finds the offsets that a run has left";

/** However a run and the later ones ended, the last one's history has that run's groups, log starts and ends. */
export async function checkHistory(seed: string, runs: readonly BackupRun[]): Promise<void> {
  const world = new World({ seed, expected: () => false });
  const open = async ({ disk }: BackupRun, index: number) => {
    const node = world.addNode(`operator-${index}`);
    restoreDisk(node, disk);
    const host = node.start();
    return { host, manifest: await world.settle(readManifest(host.disk, DIRECTORY)) };
  };
  const opened = [];
  for (const [index, run] of runs.entries()) opened.push(await open(run, index));
  const last = must(opened.at(-1), "the last run");
  const newest = must(last.manifest, "the last run's manifest");
  const notice = (line: string): never => {
    throw new Violation(RULE, line);
  };
  const options = { directory: DIRECTORY, timeoutMs: 0 };
  const backup = { reader: { host: last.host, notice }, manifest: newest, options };
  for (const [index, run] of runs.entries()) {
    const [manifest, following] = [opened[index]?.manifest, opened[index + 1]?.manifest];
    // A power loss may undo what a killed run has left, unless the next run has stored its own manifest.
    if (manifest === undefined || following === undefined || following.startedMs <= manifest.startedMs) continue;
    const past = await world.settle(findPastRun(backup, manifest.startedMs));
    for (const copy of manifest.topics.filter(({ retiredMs }) => retiredMs === undefined)) {
      const emptied = { ...must(newest.topics[copy.number - 1], "the copy"), groups: [] };
      const ends = copy.partitions.map((_, partition) => past?.boundOf(copy, partition, "end"));
      const found = [past && offsetsOf(copyAsOf(past, emptied)), ends];
      const expected = [offsetsOf(copy), copy.partitions.map(({ next }) => next)];
      if (!isDeepStrictEqual(found, expected))
        throw new Violation(
          RULE,
          `backup ${index} (${run.ending}), ${copy.name}: ${JSON.stringify({ found, expected })}`,
        );
    }
  }
}

function offsetsOf({ groups, partitions }: TopicCopy): unknown {
  return {
    groups: groups.map(({ group, partition, offset }) => `${group} ${partition} ${offset}`).toSorted(),
    starts: partitions.map(({ sourceStart = 0 }) => sourceStart),
  };
}
