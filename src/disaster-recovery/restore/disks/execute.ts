import { Meter, type TransferOptions } from "../../backup/transfer.ts";
import type { Host } from "../../../host/host.ts";
import { must } from "../../../lib/assert.ts";
import { batchesOf } from "./batches.ts";
import { bytesOf, planOffline, type OfflinePlan } from "./layout/layout.ts";
import type { PlannedReplica } from "./layout/space.ts";
import { describeTarget, type SurveyedNode } from "./cluster.ts";
import type { DiskSelection } from "./selection.ts";
import { END_OF_FILE, restoreError, type RestoreNode, type StepBody } from "./steps.ts";

/**
 * Leads the nodes through `restore --keep-offsets`. Each step is durable on all of them before the next begins, so:
 *
 * - No broker can start from the first copied byte until it has all its logs in place.
 * - Until the metadata is written, the cluster is unchanged.
 * - Once it is written, the brokers have all that is needed to finish.
 */

/** Changes nothing, so the servers may be running. */
export function surveyNodes(nodes: readonly RestoreNode[], { id }: DiskSelection): Promise<SurveyedNode[]> {
  return onAll(nodes, async ({ machine, take }) => {
    const { survey } = await take({ kind: "survey", selection: id });
    return { ...must(survey, "the node's survey"), machine };
  });
}

export function makePlan(
  { random, clock }: Host,
  surveys: readonly SurveyedNode[],
  selection: DiskSelection,
): OfflinePlan {
  return planOffline(describeTarget(surveys), selection, random.bytes(8).toString("hex"), Math.floor(clock.wallMs()));
}

export function requireStopped(surveys: readonly SurveyedNode[]): void {
  const running = surveys.flatMap(({ report }) =>
    (["broker", "member"] as const).flatMap((role) => (report[role]?.isRunning ? `${role} ${report[role].id}` : [])),
  );
  if (running.length === 0) return;
  throw restoreError(
    `nothing was changed, because these still run: ${running.join(", ")}. Stop all brokers and members ` +
      '("odradek down", or "systemctl stop kafka zookeeper"), and run the command again',
  );
}

export async function carryOutPlan(
  host: Host,
  nodes: readonly RestoreNode[],
  plan: OfflinePlan,
  onProgress: TransferOptions["onProgress"],
): Promise<void> {
  if (plan.kind === "nothing") return;
  const { target, brokers, selection, run, metadata } = plan;
  const node = (server: number): RestoreNode => must(nodes[server], "node");
  const logsOf = (replicas: readonly PlannedReplica[]) => replicas.map(({ log }) => log);
  const unstaged = (replicas: readonly PlannedReplica[]) => replicas.filter(({ isStaged }) => !isStaged);

  await onAll(brokers, ({ broker: { server, generation }, replicas }) => {
    const kept = logsOf(replicas.filter(({ isStaged }) => isStaged));
    return node(server).take({ kind: "fence", selection, generation, kept });
  });
  const work = brokers.flatMap(({ replicas }) => unstaged(replicas));
  const meter = new Meter("copying", work.length, bytesOf(work), onProgress);
  await onAll(brokers, ({ broker, replicas }) => {
    const own = unstaged(replicas);
    return node(broker.server).take({ kind: "stage", selection, logs: logsOf(own) }, contentOf(host, own, meter));
  });
  await onAll(brokers, ({ broker, replicas }) =>
    node(broker.server).take({ kind: "seal", selection, run, logs: logsOf(replicas) }),
  );

  const { epoch } = metadata;
  const first = node(target.base.server);
  await first.take({ kind: "write-metadata", metadata });
  // One at a time: each is empty for a moment, and two empty members could form a quorum.
  for (const member of target.members.map(node))
    if (member !== first) await member.take({ kind: "adopt-snapshot", epoch }, snapshotOf(first, epoch));

  await onAll(target.brokers, ({ server }) => node(server).take({ kind: "install", run }));
}

async function* contentOf(host: Host, replicas: readonly PlannedReplica[], meter: Meter): StepBody {
  for (const { content } of replicas) {
    for await (const chunk of content.kind === "records" ? batchesOf(host, content.partition) : content.batches) {
      yield chunk;
      meter.advance(chunk.length, chunk.length);
    }
    meter.advance(0, 0, 1);
    yield END_OF_FILE;
  }
}

async function* snapshotOf(member: RestoreNode, epoch: number): StepBody {
  for (let position = 0; ;) {
    const { base64 } = await member.take({ kind: "read-snapshot", epoch, position });
    const part = Buffer.from(must(base64, "a part of the snapshot"), "base64");
    if (part.length === 0) break;
    position += part.length;
    yield part;
  }
  yield END_OF_FILE;
}

/** Lets all of the work end before it throws the first failure. */
async function onAll<T, R>(items: readonly T[], task: (item: T) => Promise<R>): Promise<R[]> {
  const work = items.map(task);
  await Promise.allSettled(work);
  return Promise.all(work);
}
