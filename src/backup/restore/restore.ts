import type { Admin } from "../../admin/admin.ts";
import { OperationalError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { requireTopics, type Contents } from "../check.ts";
import { requireManifest, type Manifest } from "../format/manifest.ts";
import { planRefill } from "../refill/plan.ts";
import { refill } from "../refill/refill.ts";
import { surveyLiveTopics, type LiveTopic } from "../refill/survey.ts";
import { Meter, Transfer } from "../transfer.ts";
import { restoreAccess } from "./access.ts";
import { fillPartition } from "./fill-partition.ts";
import { restoreGroups } from "./groups.ts";
import { restoreMetadata } from "./metadata-only.ts";
import { planRestore, type RestoreOptions, type TopicPlan } from "./plan.ts";
import { TargetConfigs } from "./target-configs.ts";
import { findReplicasMax, locate, surveyTarget, targetsOf } from "./target-topics.ts";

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
  const mayRefill = isSource && options.untilMs === undefined;
  const live = mayRefill ? await surveyLiveTopics(transfer, manifest, options) : [];
  const others = options.topics?.filter((name) => !live.some(({ description }) => description.name === name));
  requireRefillOptions(options, live, others ?? []);
  const plan = await planRestore(transfer, manifest, { ...options, topics: others });
  const whole = await surveyTarget(transfer, plan.topics, isSource);
  const refillPlan = await planRefill(transfer, manifest, live, options);
  const topics = [...whole, ...refillPlan.topics];

  const configs = new TargetConfigs(transfer, options, manifest.id, await findReplicasMax(transfer, brokers, whole));
  const { refilled, filled, groups } = await configs.withTemporary(topics, async () => ({
    refilled: await refill(transfer, refillPlan),
    filled: await fillTopics(transfer, plan.topics),
    groups: await restoreGroups(transfer, plan.topics),
  }));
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
  { partitions, append }: RestoreOptions,
  live: readonly LiveTopic[],
  others: readonly string[],
): void {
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

async function fillTopics(
  transfer: Transfer,
  plans: readonly TopicPlan[],
): Promise<Pick<Contents, "records" | "bytes">> {
  const targets = plans.flatMap((topic) => targetsOf(transfer, topic));
  const work = (await locate(transfer, targets)).filter(({ target, bounds }) => bounds.end < target.records);
  const records = work.reduce((sum, { target, bounds }) => sum + target.records - bounds.end, 0);
  const meter = new Meter("copying", work.length, records, transfer.options.onProgress);
  await transfer.inLanes(work, async ({ target, bounds }, channel) => {
    await fillPartition(transfer, target, { from: bounds.end, channel, meter });
    meter.advance(0, 0, 1);
  });
  return { records, bytes: meter.bytes };
}
