import { OperationalError } from "../../../lib/error.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { POLICIES } from "../../rules/policies.ts";
import { findObstacle } from "../../writer/epochs.ts";
import { aclsOfTopics } from "../plan/left-out-acls.ts";
import { renumberingRefusal } from "../plan/refusals.ts";
import type { FoundReplacement, LiveTopic, TargetSurvey } from "../plan/survey.ts";
import { selectMetadata } from "../select/metadata.ts";
import { refusal } from "../select/refusal.ts";
import { selectTopics } from "../select/select.ts";
import { wantedAccess, type RestoreOptions, type Selection } from "../select/selection.ts";
import { readSelectedManifest } from "../select/whole-cut.ts";
import { readAccess } from "./access.ts";
import { surveyDefaults } from "./defaults.ts";
import { surveyGroups, surveyZooKeeperGroups } from "./groups.ts";
import { surveyLiveTopics } from "./live-topics.ts";
import { diagnoseTopics, mayReplace, type Search } from "./mistakes.ts";
import { withOldEnds } from "./old-ends.ts";
import { findUnfinished, surveyReplacement, surveyReplacing } from "./replacements.ts";
import { scanLosses } from "./scan-losses.ts";
import { findRefusedConfigs, findReplicasMax, surveyTopics } from "./topics.ts";

/** Reads and verifies what the options select of the backup, and asks the cluster what the planner must know. Changes nothing. */
export async function surveyRestore(
  transfer: Transfer,
  options: RestoreOptions,
): Promise<{ selection: Selection; survey: TargetSurvey }> {
  const { admin } = transfer;
  const manifest = await readSelectedManifest(transfer, options);
  const { clusterId } = await admin.cluster.cluster();
  const isSource = clusterId === manifest.clusterId;
  const listed = await admin.cluster.topics({ internal: false });
  const search = { reader: transfer, transfer, manifest, options, isSource, listed };
  const wantsWholeCopy = [options.untilMs, options.untilOffsets, options.copy, options.newName].some(
    (option) => option !== undefined,
  );
  const mayRefill = isSource && !wantsWholeCopy && options.wholeTransactions !== true && options.metadataOnly !== true;

  const replacements: FoundReplacement[] = [];
  for (const begun of await findUnfinished(search))
    replacements.push(await surveyReplacement(search, begun.replacement, begun));
  const isLeft = (name: string): boolean => !replacements.some(({ topic }) => topic.name === name);
  const named = options.topics?.filter(isLeft) ?? [];
  const lives = mayRefill || mayReplace(options) ? await surveyLiveTopics(search, named) : [];
  const { replacements: decided, shortfalls } = await diagnoseTopics(search, named, lives);
  for (const replacement of decided) replacements.push(await surveyReplacement(search, replacement));
  const live = lives
    .filter(({ name }) => mayRefill && isLeft(name))
    .map((topic) => ({ ...topic, shortfall: shortfalls.get(topic.name) }));
  const others = options.topics?.filter((name) => isLeft(name) && !live.some((topic) => topic.name === name));
  for (const [name, reason] of shortfalls)
    if (others?.includes(name) === true)
      transfer.notice(`Topic ${name} exists, and cannot be replaced, because ${reason}.`);
  requireRefillOptions(options, live, others ?? []);

  const isRefill = others?.length === 0 && replacements.length === 0;
  const selection = await select(search, others, isRefill);
  return { selection, survey: await surveyCluster(transfer, selection, { clusterId, isSource, live, replacements }) };
}

/** `topics` are those that are restored whole. */
async function select(search: Search, topics: readonly string[] | undefined, isRefill: boolean): Promise<Selection> {
  const { transfer, options } = search;
  if (options.metadataOnly === true) return selectMetadata(transfer, search);
  const way = isRefill ? "refill" : await chooseWriter(transfer, options);
  const selection = await selectTopics({ ...search, options: { ...options, topics } }, way);
  return { ...selection, topics: await withOldEnds(search, selection) };
}

async function chooseWriter(transfer: Transfer, options: RestoreOptions): Promise<"keep-offsets" | "renumber"> {
  const obstacle = await findObstacle(transfer.admin);
  if (obstacle === undefined) return "keep-offsets";
  if (options.keepOffsets === true) throw refusal(renumberingRefusal(obstacle));
  options.onPlan?.(`The records get new offsets, and no offsets are skipped, because ${obstacle}.`);
  return "renumber";
}

async function surveyCluster(
  transfer: Transfer,
  selection: Selection,
  known: Pick<TargetSurvey, "clusterId" | "isSource" | "live" | "replacements">,
): Promise<TargetSurvey> {
  const { admin, host } = transfer;
  const { live, replacements } = known;
  const { brokers } = await admin.cluster.cluster();
  const listed = await admin.cluster.topics({ internal: true });
  const running = brokers.map(({ id }) => id);
  const withReplicas = new Set(listed.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)));
  const { topics, obstacles } = await surveyTopics(transfer, selection, { ...known, listed });
  const whole = POLICIES[selection.way].writesRecords ? selection.topics : [];
  const missing = whole.filter(({ name }) => !topics.has(name));
  const replicasMax = await findReplicasMax(admin, brokers, missing);
  const groups = await surveyGroups(admin, whole, live);
  const wanted = wantedAccess(selection);
  return {
    ...known,
    ...(await surveyDefaults(admin, selection, running)),
    wallMs: host.clock.wallMs(),
    replicasMax,
    downBrokers: [...withReplicas.difference(new Set(running))].toSorted((a, b) => a - b),
    topicNames: listed.map(({ name }) => name),
    hasOtherTopics: listed.some(({ name, internal }) => !internal && !topics.has(name)),
    topics,
    obstacles,
    refusedConfigs: await findRefusedConfigs(admin, missing, replicasMax),
    live: await scanLosses(transfer, { live, topics, groups }, selection.options),
    replacing: await surveyReplacing(transfer, replacements),
    groups,
    zookeeperOffsets: await surveyZooKeeperGroups(selection, live, known.clusterId),
    access: await readAccess(transfer, { ...wanted, acls: [...wanted.acls, ...aclsOfTopics(selection)] }),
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
        `--partition ${unknown}: topic ${topic.name} has no such partition`,
      );
  }
}
