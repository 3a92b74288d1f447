import { readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/lib/assert.ts";
import { eventually, run } from "../../test/support/harness/processes.ts";
import type { Case, Figure, Measured } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { cpuMs } from "../processes.ts";
import { scaled } from "../scale.ts";
import { deleteTopic, untilEveryPartition } from "../topics.ts";

const MEGABYTES = 100;
/** A fifth of the log is a segment, which must hold one of kcat's batches of 1 MB. */
const MEGABYTES_MIN = 10;
const TOPIC = "repaired";
const STEP_MS_MAX = 600_000;

async function repair(cluster: Contestant, megabytes: number, suffix: string): Promise<Measured> {
  const inSync = (): Promise<void> =>
    untilEveryPartition(
      [cluster.bootstrap.split(",")[1] ?? ""],
      TOPIC,
      1,
      "is in sync",
      ({ isrNodes }) => isrNodes.length === 3,
    );
  const configs = new Map([["segment.bytes", String((megabytes * 1e6) / 5)]]);
  await cluster.admin.createTopic({ name: TOPIC, partitions: 1, replicationFactor: 3, configs });
  await inSync();
  const fill = `yes "$(printf %0980d 0)" | head -n ${megabytes * 1000} | kcat -P -b ${cluster.bootstrap} -t ${TOPIC}`;
  const { code, stderr } = await run("bash", ["-c", fill], { timeoutMs: STEP_MS_MAX });
  if (code !== 0) throw new Error(`kcat failed: ${stderr}`);

  const index = cluster.brokerProcess(1);
  const directory = join(must(cluster.logDirs[0], "a log directory"), `${TOPIC}-0`);
  const segments = (): string[] => readdirSync(directory).filter((name) => name.endsWith(".log"));
  const size = (): number => segments().reduce((sum, name) => sum + statSync(join(directory, name)).size, 0);
  await cluster.node(index).stop();
  const bytes = size();
  rmSync(join(directory, must(segments().toSorted()[1], "a second segment")));

  const began = performance.now();
  cluster.startNode(index);
  await eventually("the segment is back", () => size() === bytes, STEP_MS_MAX);
  await inSync();
  const pid = must(cluster.node(index).child.pid, "the broker");
  const io = (key: string): number =>
    Number(new RegExp(`${key}: (\\d+)`).exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]) / 1e6;
  const measured = {
    time: (performance.now() - began) / 1000,
    cpu: cpuMs(pid) / 1000,
    read: io("rchar"),
    written: io("wchar"),
  };
  await deleteTopic(cluster, TOPIC);
  return Object.fromEntries(Object.entries(measured).map(([key, value]) => [key + suffix, value]));
}

const figure = (key: string, unit: string): Figure => ({
  key,
  title: key,
  unit,
  better: "less",
  goal: 10,
  against: { key: `${key}Small`, title: `${MEGABYTES} MB` },
});

/** A broker starts without the second of a log's five segments, at one size and at ten times that. */
export const repairCase: Case = {
  id: "repair",
  title: `Repair of a log of ${10 * MEGABYTES} MB`,
  topology: "apart",
  cluster: {},
  peers: [],
  stepSecondsMax: STEP_MS_MAX / 1000,
  figures: [figure("time", "s"), figure("cpu", "s"), figure("read", "MB"), figure("written", "MB")],
  run: async (cluster) => {
    const megabytes = Math.max(MEGABYTES_MIN, scaled(MEGABYTES));
    return { ...(await repair(cluster, megabytes, "Small")), ...(await repair(cluster, 10 * megabytes, "")) };
  },
};
