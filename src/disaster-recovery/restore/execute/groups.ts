import { POLICIES } from "../../rules/policies.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
import { offsetIn, offsetPath, readZooKeeperOffsets } from "../../backup/zookeeper-offsets.ts";
import { writeConsumerOffset } from "../../../kafka/znodes/operations.ts";
import { expectCode, getData, sendOne, ZkCode, type Step } from "../../../kafka/znodes/requests.ts";
import { must } from "../../../lib/assert.ts";
import type { ZooKeeperChange } from "../plan/actions.ts";
import type { LiveTopic, TargetSurvey } from "../plan/survey.ts";
import type { Selection } from "../select/selection.ts";
import type { Sending } from "./settings.ts";

/** A session ends after --timeout. */
const OFFSETS_PER_SESSION = 200;

/** Asks ZooKeeper only about the topics for which the backup has such offsets. */
export async function surveyZooKeeperGroups(
  { way, topics, options }: Selection,
  live: readonly LiveTopic[],
  clusterId: string | null,
): Promise<TargetSurvey["zookeeperOffsets"]> {
  const copies = [...topics.map(({ copy }) => copy), ...live.flatMap((topic) => topic.copies)];
  const names = copies.filter(({ zookeeperGroups }) => zookeeperGroups !== undefined).map(({ name }) => name);
  if (!POLICIES[way].writesRecords || names.length === 0 || options.zookeeper === undefined) return undefined;
  const found = await orFailure(options.zookeeper.run(inCluster(clusterId, readZooKeeperOffsets(names))));
  // After its first record, a refill can no longer tell which offsets date from before the loss.
  if (found instanceof Error && live.length > 0) throw found;
  return found instanceof Error ? found : found.offsets;
}

export async function sendZooKeeperOffsets(
  { options, clusterId }: Sending,
  steps: readonly { readonly offsets: readonly ZooKeeperChange[] }[],
): Promise<void> {
  const changes = steps.flatMap(({ offsets }) => offsets);
  for (let at = 0; at < changes.length; at += OFFSETS_PER_SESSION)
    await must(options.zookeeper, "ZooKeeper").run(
      inCluster(clusterId, write(changes.slice(at, at + OFFSETS_PER_SESSION))),
    );
}

/** An offset that a consumer has committed since the survey stays. */
function* write(changes: readonly ZooKeeperChange[]): Step<void> {
  for (const change of changes) {
    const read = getData(offsetPath(change));
    const present = offsetIn(expectCode(read, yield* sendOne(read), ZkCode.NO_NODE));
    if (present === change.replaces)
      yield* writeConsumerOffset(change.group, change.topic, change.partition, change.offset);
  }
}
