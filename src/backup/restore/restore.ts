import type { Admin } from "../../admin/admin.ts";
import type { Contents } from "../check.ts";
import { Meter, Transfer } from "../transfer.ts";
import { restoreAccess } from "./access.ts";
import { fillPartition } from "./fill-partition.ts";
import { restoreGroups } from "./groups.ts";
import { planRestore, type RestoreOptions } from "./plan.ts";
import { TargetConfigs } from "./target-configs.ts";
import { locate, surveyTarget, targetsOf } from "./target-topics.ts";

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
  const plan = await planRestore(transfer, options);
  const { clusterId, brokers } = await admin.cluster.cluster();
  const topics = await surveyTarget(transfer, plan.topics, clusterId === plan.manifest.clusterId);
  const configs = new TargetConfigs(transfer, options, plan.manifest.id, brokers.length);
  await configs.prepare(topics);

  const targets = plan.topics.flatMap((topic) => targetsOf(transfer, topic));
  const work = (await locate(transfer, targets)).filter(({ target, bounds }) => bounds.end < target.records);
  const records = work.reduce((sum, { target, bounds }) => sum + target.records - bounds.end, 0);
  const meter = new Meter("copying", work.length, records, options.onProgress);
  await transfer.inLanes(work, async ({ target, bounds }, channel) => {
    await fillPartition(transfer, target, { from: bounds.end, channel, meter });
    meter.advance(0, 0, 1);
  });

  const groups = await restoreGroups(transfer, plan.topics);
  await configs.finish(topics);
  const access = await restoreAccess(transfer, plan, clusterId);
  return {
    restored: { topics: topics.length, partitions: targets.length, records, bytes: meter.bytes, groups, ...access },
    notices: transfer.notices,
    problems: transfer.problems,
  };
}
