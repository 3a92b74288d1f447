import { isDeepStrictEqual } from "node:util";
import { partitionDirectory, readManifest } from "../../src/disaster-recovery/backup/format/manifest.ts";
import { readBatchesOf } from "../../src/disaster-recovery/backup/format/record-files.ts";
import { isSavedTopic } from "../../src/disaster-recovery/restore/survey/saved-topic.ts";
import type { Host } from "../../src/host/host.ts";
import { readFetched } from "../../src/kafka/client/fetch/fetched-batches.ts";
import { ignoreCodes } from "../../src/lib/error.ts";
import { repeated } from "../../src/lib/repeated.ts";
import { BACKUP } from "../keep-offsets/site.ts";
import { Violation } from "../zookeeper/violation.ts";
import type { Operators } from "./operators.ts";
import { GROUP, TOPIC, type Mistake, type MistakenSite, type Settings } from "./site.ts";

/**
 * Invariants, once a replacement has finished:
 * 1. Every acknowledged record is in the topic. With --until it may be in a saved topic instead.
 * 2. The topic has the good records, no junk, and no record twice.
 * 3. The cluster has changed just as the printed plans have said.
 * 4. The topic takes writes.
 */
export async function checkOutcome(
  site: MistakenSite,
  before: Mistake,
  acknowledged: readonly string[],
  operators: Operators,
): Promise<void> {
  const after = await site.settings();
  const values: string[] = [];
  for (const { index } of after.topic.partitions)
    for (const [, value = ""] of (await site.read(TOPIC, index)).matchAll(/=(\w+)/g)) values.push(value);
  const saved: string[] = [];
  if (before.options.untilMs !== undefined)
    for (const { host } of operators.machines) saved.push(...(await site.world.settle(savedValues(host))));
  const [present, kept] = [new Set(values), new Set([...values, ...saved])];
  verify(
    "an acknowledged record is in the topic or in a saved one",
    [...acknowledged, ...before.junk].find((value) => !kept.has(value)),
  );
  verify(
    "the good records are back",
    before.good.find((value) => !present.has(value)),
  );
  verify(
    "the junk is gone",
    before.junk.find((value) => present.has(value)),
  );
  verify("no record is there twice", [...repeated(values)][0]);
  verify("a restore changes nothing but its topic", after.others === before.others ? undefined : after.others);
  const plans = operators.runs.map(({ plan }) => plan.join("\n")).filter((plan) => plan.includes("create it with"));
  verify("a run has a plan", plans.length === 0 ? "none has replaced the topic" : undefined);
  for (const plan of plans) {
    const [planned, found] = [plannedBy(plan, before), outlineOf(after)];
    verify(
      "a run does what its plan says",
      isDeepStrictEqual(planned, found) ? undefined : `${plan}\n${JSON.stringify(found)}`,
    );
  }
}

function verify(rule: string, counterexample: string | undefined): void {
  if (counterexample !== undefined) throw new Violation(rule, counterexample);
}

function outlineOf({ topic: { partitions }, configs, groupOffsets }: Settings) {
  const replicas = partitions[0]?.replicas.length;
  return {
    partitions: partitions.length,
    replicas,
    configs: { ...configs },
    offsets: Object.fromEntries(groupOffsets),
  };
}

/** What an operator would expect who has read the plan. */
function plannedBy(plan: string, before: Settings): ReturnType<typeof outlineOf> {
  const { configs, offsets } = outlineOf(before);
  for (const [, key = "", value = ""] of plan.matchAll(/Change (\S+) from .* to (.*)\.$/gm))
    if (value === "the default") Reflect.deleteProperty(configs, key);
    else configs[key] = value;
  for (const [, offset, partition = ""] of plan.matchAll(
    new RegExp(`${GROUP} [^,]*?to offset (\\d+) of ${TOPIC}-(\\d+)`, "g"),
  ))
    offsets[partition] = Number(offset);
  const [, partitions, replicas] = /create it with (\d+) partition.* and (\d+) replica/.exec(plan) ?? [];
  return { partitions: Number(partitions), replicas: Number(replicas), configs, offsets };
}

/** Of the saves that have finished. */
async function savedValues(host: Host): Promise<string[]> {
  const folder = `${BACKUP.directory}/replaced`;
  const values: string[] = [];
  for (const { name } of (await host.disk.readDirectory(folder).catch(ignoreCodes("ENOENT"))) ?? []) {
    const root = `${folder}/${name}`;
    const manifest = (await isSavedTopic(host.disk, root)) ? await readManifest(host.disk, root) : undefined;
    for (const copy of manifest?.topics ?? [])
      for (const [partition, { files }] of copy.partitions.entries())
        for await (const bytes of readBatchesOf(host, partitionDirectory(root, copy, partition), files))
          for (const { value } of readFetched({ topic: TOPIC, partition, bytes, from: 0, aborted: undefined }).records)
            values.push(String(value));
  }
  return values;
}
