import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Timers } from "../../../host/clock.ts";
import type { RecordWork } from "../../log/work/record-work.ts";
import type { RequestContext } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { COPY_ACKS } from "../../protocol/extensions.ts";
import { isInternalTopic } from "../../protocol/internal-topics.ts";
import type { produce } from "../../protocol/messages/produce.ts";
import { failedProduce, produceTo, type InSyncMin, type Produced } from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";

/** Produce requests of a restore or a standby, whose batches keep their offsets. See docs/internals/protocol-extensions.md. */

type Request = Decoded<typeof produce.request>;

interface Services {
  readonly replicas: ReplicaManager;
  readonly inSyncMin: InSyncMin;
  readonly timers: Timers;
  readonly work: RecordWork;
}

export function isCopy({ acks, topicData }: Request): boolean {
  return acks === COPY_ACKS && topicData.some(({ standbyMark }) => standbyMark !== "");
}

type Appended = readonly {
  readonly name: string;
  readonly outcomes: readonly { readonly index: number; readonly outcome: Produced | Promise<Produced> }[];
}[];

/** Appends once the connection's `earlier` requests have. The first batches are validated meanwhile. */
export async function appendCopies(
  { replicas, inSyncMin, timers, work }: Services,
  { topicData, timeoutMs }: Request,
  { pace }: RequestContext,
  earlier: Promise<void> | undefined,
): Promise<Appended> {
  // The source may have a topic with fewer replicas than its minimum, which takes writes with acks=1.
  const reachableMin: InSyncMin = (partition) => Math.min(inSyncMin(partition), partition.replicationFactor);
  const appended = [];
  for (const { name, standbyMark: mark, partitionData } of topicData) {
    const outcomes: { index: number; outcome: Produced | Promise<Produced> }[] = [];
    for (const { index, records: chunks, expectedEnd } of partitionData) {
      if (pace.spend(1)) await pace.pause();
      const records = chunks?.[0] ?? Buffer.alloc(0);
      const validated = await work.run("copy", { records });
      await earlier;
      const partition = isInternalTopic(name) ? ErrorCode.INVALID_TOPIC_EXCEPTION : replicas.find(name, index);
      const options = { acks: -1, timeoutMs, origin: "client", copy: { mark, endOffset: expectedEnd } } as const;
      const outcome =
        typeof partition === "number"
          ? failedProduce(partition)
          : produceTo(partition, records, options, reachableMin, timers, validated);
      outcomes.push({ index, outcome });
    }
    appended.push({ name, outcomes });
  }
  // A later request waits only for this one.
  await earlier;
  return appended;
}

/** Waits until the in-sync replicas have the batches. */
export async function replyToCopies(
  appended: Appended,
  { pace }: RequestContext,
): Promise<Input<typeof produce.response>> {
  const responses = [];
  for (const { name, outcomes } of appended) {
    const partitionResponses = [];
    for (const { index, outcome } of outcomes) {
      if (pace.spend(1)) await pace.pause();
      const { error, baseOffset, message } = await outcome;
      partitionResponses.push({ index, errorCode: error, baseOffset, errorMessage: message });
    }
    responses.push({ name, partitionResponses });
  }
  return { responses };
}
