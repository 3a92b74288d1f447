import type { Admin } from "../../admin/admin.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { requireTopics, type Contents } from "../../backup/check.ts";
import { requireManifest, type Manifest } from "../../backup/format/manifest.ts";
import { planRefill } from "../plan/refill.ts";
import { refill } from "./refill.ts";
import { surveyLiveTopics, type LiveTopic } from "./survey-losses.ts";
import { Meter, Transfer } from "../../backup/transfer.ts";
import { restoreAccess } from "../plan/access.ts";
import { fillPartition, requireSoleWriter } from "./fill-partition.ts";
import { restoreGroups } from "../plan/groups.ts";
import { restoreMetadata } from "../select/metadata.ts";
import { planRestore, type RestoreOptions } from "../select/select.ts";
import { RestoredEnds } from "../../backup/restore/restored-ends.ts";
import { keepsAllRecords, TargetConfigs } from "../plan/temporary-configs.ts";
import { findReplicasMax, locate, surveyTarget, targetsOf, type PlacedTopic } from "../plan/topics.ts";

export interface RestoreResult {
  /** The topics and partitions that were selected, and of the rest what this run added. */
  readonly restored: Contents;
  readonly notices: readonly string[];
  readonly problems: readonly string[];
}

/**
 * Fills a cluster from a backup, or goes on with a restore that stopped. It only reads the directory, and changes
 * nothing before the backup has been verified and the cluster found free of conflicts.
 */
export async function restore(admin: Admin, options: RestoreOptions): Promise<RestoreResult> {
  const transfer = new Transfer(admin, options);
  const manifest = await requireManifest(admin.client.host.disk, options.directory);
  requireTopics(manifest, options);
  const run = options.metadataOnly === true ? restoreMetadata : restoreTopics;
  return { restored: await run(transfer, manifest, options), notices: transfer.notices, problems: transfer.problems };
}

async function restoreTopics(transfer: Transfer, manifest: Manifest, options: RestoreOptions): Promise<Contents> {
  const { clusterId, brokers } = await transfer.admin.cluster.cluster();
  const isSource = clusterId === manifest.clusterId;
  const wantsWholeCopy = [options.untilMs, options.copy, options.newName].some((option) => option !== undefined);
  const mayRefill = isSource && !wantsWholeCopy;
  const live = mayRefill ? await surveyLiveTopics(transfer, manifest, options) : [];
  const others = options.topics?.filter((name) => !live.some(({ description }) => description.name === name));
  requireRefillOptions(options, live, others ?? []);
  const plan = await planRestore(transfer, manifest, { ...options, topics: others });
  const ends = new RestoredEnds(transfer, manifest);
  const whole = await surveyTarget(transfer, plan.topics, { isSource, ends });
  if (options.keepRecords === true) reportExpired(transfer, whole);
  const refillPlan = await planRefill(transfer, manifest, live, options);
  const topics = [...whole, ...refillPlan.topics];

  const configs = new TargetConfigs(transfer, options, manifest, await findReplicasMax(transfer, brokers, whole));
  const { refilled, filled, groups } = await configs.withTemporary(topics, async () => {
    const added = {
      refilled: await refill(transfer, refillPlan),
      filled: transfer.isDryRun ? estimate(whole) : await fillTopics(transfer, whole),
      groups: await restoreGroups(transfer, whole, options),
    };
    // Only another cluster can be a standby.
    if (!isSource) await ends.save(whole.flatMap((topic) => targetsOf(transfer, topic)));
    return added;
  });
  // A live topic keeps its ACLs, which may be newer than the backup's.
  const access = await restoreAccess(transfer, plan.access, {
    clusterId,
    topics: others,
    onLeftOut: (line) => transfer.notice(line),
  });
  return {
    topics: topics.length,
    partitions: [...plan.topics, ...live].reduce((sum, { partitions }) => sum + partitions.length, 0),
    records: filled.records + refilled.records,
    bytes: filled.bytes + refilled.bytes,
    groups: groups + refilled.groups,
    ...access,
  };
}

function requireRefillOptions(
  { partitions, append, advanceGroups }: RestoreOptions,
  live: readonly LiveTopic[],
  others: readonly string[],
): void {
  if (advanceGroups === true && live.length > 0)
    throw new OperationalError(
      "ERR_RESTORE",
      `--advance-groups does not apply to ${someOf(live.map(({ description }) => description.name))}, which is the topic ` +
        "that was backed up. Leave it out, or move a group with odradek groups reset",
    );
  if (partitions === undefined && append !== true) return;
  if (others.length > 0)
    throw new OperationalError(
      "ERR_RESTORE",
      `--partition and --append apply only to the topic whose records were backed up, and ${someOf(others)} is missing, ` +
        "recreated or in another cluster. Leave them out",
    );
  for (const topic of live) {
    const unknown = partitions?.find((index) => !topic.partitions.some(({ partition }) => partition === index));
    if (unknown !== undefined)
      throw new OperationalError(
        "UNKNOWN_TOPIC_OR_PARTITION",
        `--partition ${unknown}: topic ${topic.description.name} has no such partition`,
      );
  }
}

/** --keep-records comes too late for the records that retention has deleted since an earlier run. */
function reportExpired({ problems }: Transfer, topics: readonly PlacedTopic[]): void {
  for (const { plan, existing, placements } of topics) {
    if (existing === undefined || keepsAllRecords(existing.settings)) continue;
    const hasExpired = placements.some(
      ({ found, skipped }, index) =>
        found.start > 0 && found.start + skipped > must(plan.partitions[index], "the partition's plan").first,
    );
    if (hasExpired)
      problems.push(
        `Topic ${plan.name} has already deleted restored records, and --keep-records keeps only the others. ` +
          "To get them all, restore it under another name with --as.",
      );
  }
}

/** What `fillTopics` would add. The bytes assume that a partition's records have one size. */
function estimate(topics: readonly PlacedTopic[]): Pick<Contents, "records" | "bytes"> {
  const total = { records: 0, bytes: 0 };
  for (const { plan, placements } of topics) {
    for (const [index, { found, end }] of placements.entries()) {
      total.records += end - found.end;
      total.bytes += must(plan.partitions[index], "the partition's plan").estimateBytes(end - found.end);
    }
  }
  return total;
}

async function fillTopics(
  transfer: Transfer,
  topics: readonly PlacedTopic[],
): Promise<Pick<Contents, "records" | "bytes">> {
  const targets = topics.flatMap((topic) => targetsOf(transfer, topic));
  const located = await locate(transfer, targets);
  const unfinished = located.filter(({ target }) => target.found.end < target.records);
  // A producer that was waiting for the topic writes as soon as it exists.
  const grown = unfinished.filter(({ target, bounds }) => bounds.end > target.found.end);
  await transfer.inLanes(grown, ({ target, bounds }, channel) => requireSoleWriter(transfer, target, bounds, channel));
  const work = unfinished
    .map(({ target, bounds }) => ({ target, from: Math.max(bounds.end, target.found.end) }))
    .filter(({ target, from }) => from < target.records);
  const records = work.reduce((sum, { target, from }) => sum + target.records - from, 0);
  const meter = new Meter("copying", work.length, records, transfer.options.onProgress);
  await transfer.inLanes(work, async ({ target, from }, channel) => {
    await fillPartition(transfer, target, { from, channel, meter });
    meter.advance(0, 0, 1);
  });
  return { records, bytes: meter.bytes };
}
