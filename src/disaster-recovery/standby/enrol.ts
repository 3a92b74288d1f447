import { STANDBY_CONFIG, standbyMarkOf } from "../../kafka/marks/standby.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { producerIdsToSkip, skipProducerIds } from "../../kafka/znodes/generation.ts";
import { updateStandbyRecord, type StandbyRecord } from "../../kafka/znodes/standby.ts";
import { outcomeText } from "../../kafka/client/admin/cluster-admin.ts";
import { someOf } from "../../lib/text/wording.ts";
import { readAcls } from "./apply/access.ts";
import { surveyTopics } from "./apply/survey.ts";
import { operatorsIn } from "./plan/access.ts";
import { clusterIdOf, standbyError, type Source, type Standby } from "./site.ts";

/** Throws ERR_STANDBY if a cluster cannot begin to follow, as when the two were mixed up. */
export async function requireFitForStandby(source: Source, standby: Standby): Promise<void> {
  const sourceId = await clusterIdOf(source);
  if (sourceId === (await clusterIdOf(standby)))
    throw standbyError(`the source and the standby are both cluster ${sourceId}. Check their addresses`);
  await requireSupport(standby);
  const names = (await source.admin.cluster.topics({ internal: false })).map(({ name }) => name);
  const topics = [...(await surveyTopics(standby, names))];
  const taken = topics
    .filter(([, found]) => found.isEmpty === false || standbyMarkOf(found) !== undefined)
    .map(([name]) => name);
  if (taken.length > 0)
    throw standbyError(
      `the cluster that is to become the standby already has records in ${someOf(taken)}. Nothing was changed. ` +
        "Check that --from names the source, and then delete these topics on the standby",
    );
}

/** Makes a cluster the standby of another. */
export async function enrol(source: Source, standby: Standby, maxLagMs: number): Promise<StandbyRecord> {
  const { clock, random } = standby.admin.client.host;
  const operators = operatorsIn((await readAcls(standby)) ?? []);
  // A producer of the source keeps its ID when it moves here. Sharing it would make its writes look like duplicates.
  await standby.zookeeper.run(skipProducerIds(0, producerIdsToSkip(random)));
  const record: StandbyRecord = {
    state: "following",
    source: await clusterIdOf(source),
    backup: undefined,
    maxLagMs,
    reportedMs: clock.wallMs(),
    cutMs: undefined,
    doubt: undefined,
    progress: undefined,
    problems: [],
    notices: [],
    differences: [],
    operators,
    takeOver: undefined,
  };
  return standby.zookeeper.run(
    updateStandbyRecord((stored) => {
      if (stored !== undefined) requireFollowing(stored);
      return { ...record, operators: stored?.operators ?? operators };
    }),
  );
}

async function requireSupport({ admin }: Standby): Promise<void> {
  const trial = {
    name: "odradek-standby-trial",
    partitions: 1,
    replicationFactor: 1,
    configs: new Map([[STANDBY_CONFIG, "trial"]]),
  };
  const outcome = await admin.cluster.createTopic(trial, { validateOnly: true });
  if (outcome.code === ErrorCode.INVALID_CONFIG)
    throw standbyError(
      "a standby needs Odradek on all its brokers. Change their engine, or check which cluster --from names",
    );
  if (outcome.code !== ErrorCode.NONE)
    throw standbyError(
      `the standby refuses to create topics: ${outcomeText(outcome)}. The follower must be a super user there`,
    );
}

export function requireFollowing({ state, source }: StandbyRecord): void {
  if (state === "taking-over")
    throw standbyError(
      "this cluster no longer follows, because a take-over has begun. If that has stopped, run it again",
    );
  if (state === "taken-over")
    throw standbyError(
      `this cluster has taken over from cluster ${source}, and no longer follows. Nothing was changed`,
    );
}

/** `backupId` is that of the directory, if it has a backup. */
export function isOtherDirectory({ backup }: StandbyRecord, backupId: string | undefined): boolean {
  return backup !== undefined && backup !== backupId;
}

export async function hasFollowedTopics(standby: Standby): Promise<boolean> {
  return [...(await surveyTopics(standby)).values()].some((found) => standbyMarkOf(found) !== undefined);
}
