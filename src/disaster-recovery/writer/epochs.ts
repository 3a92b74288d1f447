import type { Admin } from "../../admin/admin.ts";
import { partitionName } from "../../admin/partitions.ts";
import { ignoreDamage, type PartitionCopy } from "../backup/format/manifest.ts";
import { readLastEpoch } from "../backup/format/record-files.ts";
import type { Host } from "../../host/host.ts";
import { REQUESTS_AT_ONCE } from "../backup/transfer.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { electLeaders } from "../../kafka/protocol/messages/elect-leaders.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { ignoreCodes } from "../../lib/error.ts";

/** The request with which the controller raises leader epochs. See docs/internals/protocol-extensions.md. */

export interface EpochToRaise extends TopicPartition {
  /** The highest leader epoch that a client may have seen where the records come from. */
  readonly sourceEpoch: number;
}

type Feature = "raisesEpochs" | "checksConditions";

/** The first version of ElectLeaders with tagged fields. */
const TAGGED_FROM = 2;

/** The source's leader may have been in a much later epoch than its last batch, as after a take-over of its own. */
export async function readSourceEpoch(host: Host, directory: string, stored: PartitionCopy): Promise<number> {
  const ofLastBatch = await readLastEpoch(host, directory, stored).catch(ignoreDamage);
  return Math.max(ofLastBatch ?? 0, stored.compared?.leaderEpoch ?? 0);
}

/**
 * Why this client cannot write at the original offsets. Undefined if it can. Changes nothing.
 * A replacement needs `checksConditions`, because other brokers would carry out a stopped run's late requests.
 */
export function findObstacle(admin: Admin, feature: Feature = "raisesEpochs"): Promise<string | undefined> {
  // Each attempt lists the brokers again, because one may have been leaving.
  return admin.client.retry({ again: () => false }, () => askBrokers(admin, feature));
}

async function askBrokers(admin: Admin, feature: Feature): Promise<string | undefined> {
  const brokers = (await admin.cluster.cluster()).brokers.map(({ id }) => id);
  const obstacles = new Map<number, string>();
  await forEach(brokers, REQUESTS_AT_ONCE, async (id) => {
    const reply = await send(admin, id, []).catch(ignoreCodes("ERR_UNSUPPORTED_VERSION"));
    if (reply?.response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
      obstacles.set(id, "this user is not a super user");
    else if (reply?.response[feature] !== true)
      obstacles.set(id, `broker ${id} runs Apache Kafka or an earlier Odradek`);
  });
  return obstacles.get(brokers.find((id) => obstacles.has(id)) ?? -1);
}

/** Makes one attempt. Returns the partitions that still need it. */
export async function raiseEpochs<T extends EpochToRaise>(admin: Admin, partitions: readonly T[]): Promise<T[]> {
  const { response } = await send(admin, "controller", partitions);
  const raised = new Set<string>();
  for (const { topic, partitionResult } of response.raisesEpochs ? response.replicaElectionResults : [])
    for (const { partitionId: partition, errorCode } of partitionResult) {
      // The timeout only says that the brokers have yet to learn of the new epoch.
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.REQUEST_TIMED_OUT)
        raised.add(partitionName({ topic, partition }));
      else if (errorCode === ErrorCode.NOT_CONTROLLER) admin.client.forgetController();
    }
  return partitions.filter((one) => !raised.has(partitionName(one)));
}

function send({ client }: Admin, broker: number | "controller", partitions: readonly EpochToRaise[]) {
  const topicPartitions = Array.from(
    Map.groupBy(partitions, ({ topic }) => topic),
    ([topic, own]) => ({
      topic,
      partitions: own.map(({ partition }) => partition),
      sourceEpoch: own.reduce((highest, { sourceEpoch }) => Math.max(highest, sourceEpoch), 0),
    }),
  );
  const request = { electionType: 0, topicPartitions, timeoutMs: 0, raisesEpochs: true };
  return client.send(broker, electLeaders, () => request, { versions: { first: TAGGED_FROM } });
}
