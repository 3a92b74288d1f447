import { throwIfFailed } from "../../../admin/admin.ts";
import { encodeClosed, type StopReason } from "../../../kafka/marks/closed.ts";
import type { MetadataVersion, TopicCopy } from "../../backup/format/manifest.ts";
import { configsText } from "../../rules/defaults.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import { STANDBY_CONFIG, standbyMarkOf } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { announceConfigChange } from "../../../kafka/znodes/operations.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { CLUSTER_DEFAULTS, surveyDefaults } from "../../restore/survey/defaults.ts";
import { changesBetween } from "../../restore/plan/configs.ts";
import { currentCopies } from "../cuts.ts";
import { keepsConfigs, keepsLess, planDefaults, topicConfigsOf, unsupportedConfigs } from "../plan/configs.ts";
import {
  borrowedAssignment,
  planTopics,
  reasonForMark,
  stoppedLine,
  type FollowedTopic,
  type FoundTopic,
} from "../plan/topics.ts";
import { replaceConfigKeys } from "./config-znodes.ts";
import { attempt, attemptEach, type Applying } from "./context.ts";
import { surveyTopics } from "./survey.ts";

/** Gives the standby the cut's topics and their configs. Returns the copies whose topics are ready for records. */
export async function applyTopics(applying: Applying, history: readonly MetadataVersion[]): Promise<TopicCopy[]> {
  const { standby, cut, applied, hasLoss, outcome } = applying;
  const { cluster } = standby.admin;
  const isMove = cut.selection !== undefined;
  // A move adopts no empty topic, and leaves the defaults of the cluster alone.
  const found = await surveyTopics(standby, isMove ? [] : currentCopies(cut).map(({ name }) => name));
  const brokers = (await cluster.cluster()).brokers.map(({ id }) => id);
  const defaults = isMove
    ? (await surveyDefaults(standby.admin, { way: "renumber" }, brokers)).defaults
    : await applyDefaults(applying, history, brokers, found);
  const { deletions, vanished, followed: planned, stopped } = planTopics(cut, found, hasLoss);
  pushAll(outcome.problems, stopped);
  for (const name of vanished) await stopTopic(applying, name, "vanished");
  // Older disks have older configs, under which the source deletes what the standby may then be the last to have.
  const endangered = planned.filter(
    (topic) => hasLoss && topic.found !== undefined && keepsLess(applied, cut, topic.copy),
  );
  for (const { copy } of endangered) await stopTopic(applying, copy.name, "keeps-less");
  const followed = planned.filter((topic) => !endangered.includes(topic));

  await attemptEach(
    outcome,
    deletions,
    (name) => `delete topic ${name}`,
    async (name) => {
      for (const result of (await cluster.deleteTopics([name])).values()) throwIfFailed(result);
    },
  );
  const ready = new Map<TopicCopy, number>();
  await attemptEach(
    outcome,
    followed,
    ({ copy }) => `set up topic ${copy.name}`,
    async (topic) => {
      if (topic.found !== undefined) await alterTopic(applying, topic.copy, topic.found, defaults);
      else if (awaitsNewCopy(applying, topic.copy))
        return void outcome.problems.push(`Topic ${topic.copy.name} is being copied again.`);
      ready.set(
        topic.copy,
        topic.found?.replicas.length ?? (await createTopic(applying, topic, brokers, found, defaults)),
      );
    },
  );
  pushAll(outcome.notices, topicNotices(ready));
  const unchanged = followed.filter((topic) => keepsConfigs(cut, topic)).map(({ copy }) => copy.name);
  if (unchanged.length > 0)
    outcome.notices.push(`The standby keeps the configs of ${someOf(unchanged)}, which the source has lost.`);
  return followed.map(({ copy }) => copy).filter((copy) => ready.has(copy));
}

function awaitsNewCopy({ applied, copiesAgain }: Applying, copy: TopicCopy): boolean {
  const isNew = copy.number > (applied?.topics.length ?? 0);
  return !isNew && copiesAgain?.(copy) === true;
}

/** The mark keeps the finding, which a later cut may no longer show. */
export async function stopTopic({ standby, outcome }: Applying, name: string, reason: StopReason): Promise<void> {
  const mark = encodeClosed({ kind: "stopped", reason });
  await standby.zookeeper.run(replaceConfigKeys({ type: "topics", name }, () => false, { [STANDBY_CONFIG]: mark }));
  outcome.problems.push(stoppedLine(name, reasonForMark(mark)));
}

/** Returns the defaults on which topics can rely. */
async function applyDefaults(
  { standby: { admin }, cut, outcome }: Applying,
  history: readonly MetadataVersion[],
  brokers: readonly number[],
  topics: ReadonlyMap<string, FoundTopic>,
): Promise<Configs> {
  const found = await surveyDefaults(
    admin,
    { way: "renumber", clusterDefaults: cut.clusterDefaults?.configs },
    brokers,
  );
  const hasOtherTopics = [...topics.values()].some((one) => standbyMarkOf(one) === undefined && one.isEmpty !== true);
  const plan = planDefaults(cut, history, { ...found, hasOtherTopics, replicasMax: brokers.length });
  pushAll(outcome.notices, plan.notices);
  const changes = changesBetween(found.dynamicDefaults ?? {}, plan.dynamicDefaults);
  if (changes.length > 0)
    await attempt(outcome, "set the defaults", async () =>
      throwIfFailed(await admin.cluster.alterConfigs(CLUSTER_DEFAULTS, changes)),
    );
  return plan.lasting;
}

/** Returns the number of replicas. Brokers that share a machine take only one, so there may be fewer than brokers. */
async function createTopic(
  { standby, cut }: Applying,
  topic: FollowedTopic,
  brokers: readonly number[],
  others: ReadonlyMap<string, FoundTopic>,
  defaults: Configs,
): Promise<number> {
  const { name, partitions, replicationFactor } = topic.copy;
  const assignment = borrowedAssignment(topic.copy, brokers, others);
  for (let replicas = assignment?.[0]?.length ?? Math.min(replicationFactor, brokers.length); ; replicas--) {
    const configs = new Map(Object.entries(topicConfigsOf(cut, topic, replicas, defaults)));
    const result = await standby.admin.cluster.createTopic({
      name,
      partitions: partitions.length,
      replicationFactor: replicas,
      assignment,
      configs,
    });
    if (result.code === ErrorCode.INVALID_REPLICATION_FACTOR && replicas > 1) continue;
    throwIfFailed(result);
    // Brokers without a replica must also learn that they belong to a standby, and give up their producer IDs.
    await standby.zookeeper.run(announceConfigChange({ type: "topics", name }));
    return replicas;
  }
}

async function alterTopic(
  { standby, cut }: Applying,
  copy: TopicCopy,
  found: FoundTopic,
  defaults: Configs,
): Promise<void> {
  const { cluster } = standby.admin;
  const { name, partitions } = copy;
  const changes = changesBetween(found.configs, topicConfigsOf(cut, { copy, found }, found.replicas.length, defaults));
  if (changes.length > 0 && !keepsConfigs(cut, { copy, found }))
    throwIfFailed(await cluster.alterConfigs({ type: "topic", name }, changes));
  if (found.partitions < partitions.length)
    throwIfFailed(await cluster.createPartitions({ topic: name, count: partitions.length }));
}

function* topicNotices(replicas: ReadonlyMap<TopicCopy, number>): Generator<string> {
  const namesOf = (copies: readonly TopicCopy[]): string => someOf(copies.map(({ name }) => name).toSorted());
  const reduced = [...replicas].filter(([copy, count]) => count < copy.replicationFactor).map(([copy]) => copy);
  if (reduced.length > 0)
    yield `The standby has fewer replicas of ${namesOf(reduced)} than the source. Add some with odradek topics alter --replication-factor.`;
  const marked = [...replicas.keys()].filter((copy) => standbyMarkOf(copy) !== undefined);
  if (marked.length > 0)
    yield `The source has the config ${STANDBY_CONFIG} on ${namesOf(marked)}. If another follower writes there, it may split transactions.`;
  for (const [text, copies] of Map.groupBy([...replicas.keys()], (copy) => configsText(unsupportedConfigs(copy))))
    if (text !== "") yield `Odradek does not support ${text}, so the standby has ${namesOf(copies)} without that.`;
}
