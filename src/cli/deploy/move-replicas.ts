import { MIN_ISR } from "../../kafka/config/replication-defaults.ts";
import type { Admin } from "../../admin/admin.ts";
import { alterConfigs, configsOf } from "../../admin/configs.ts";
import { electPartitionLeaders, partitionName } from "../../admin/partitions.ts";
import { readLayout, requireNoHiddenReplicas } from "../../admin/rebalance/survey.ts";
import { brokerAddresses, brokerHosts, brokersOf, hostOfBroker } from "../../run/deploy/cluster-file/brokers.ts";
import { holdersOf } from "../../run/deploy/plan/only-copies.ts";
import { narrowedMinIsr } from "../../run/deploy/plan/replicas.ts";
import type { ReplicaStep } from "../../run/deploy/plan/steps.ts";
import type { Site } from "../../run/deploy/survey/survey.ts";
import { alterReassignments } from "../../kafka/client/admin/reassignments.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { OperationalError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { reachGoal, type MoveOptions } from "../odradek/maintenance/moves.ts";

const REQUEST_TIMEOUT_MS = 30_000;
const POLL_MS = 400;

/** Carries out the steps that work through the brokers, and not on the servers. */
export function moveReplicas(
  { spec, host, access }: Pick<Site, "spec" | "host" | "access">,
  step: ReplicaStep,
  options: Pick<MoveOptions, "throttle" | "ignoreRacks" | "timeout">,
  io: AdminIo,
): Promise<void> {
  const hostCount = brokerHosts(spec).length;
  const tunnelled = { ...io, host };
  const moveOptions = { ...options, dir: "", timeout: REQUEST_TIMEOUT_MS };
  const session = {
    bootstrap: brokerAddresses(spec),
    security: access?.kafka,
    clientId: "odradek-deploy",
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    totalTimeoutMs: REQUEST_TIMEOUT_MS,
  };
  return withAdmin(tunnelled, session, async (admin) => {
    if (step.kind === "abandon") {
      const deadlineMs = host.clock.monotonicMs() + options.timeout;
      const staying = brokersOf(spec).map(({ id }) => id);
      for (let left; (left = await revive(admin, step.partitions, step.brokers, staying)).length > 0;) {
        if (host.clock.monotonicMs() > deadlineMs)
          throw new OperationalError(
            "ERR_DEPLOY",
            `${someOf(left.map(partitionName))} got no new leader. ` +
              `Check that broker ${someOf(step.brokers)} is down, and run the command again.`,
          );
        await admin.client.pause(POLL_MS);
      }
    } else if (step.kind === "replicate") {
      for (const { topic, factor, minIsr } of step.topics) {
        if (factor !== undefined)
          await reachGoal(admin, { kind: "replication-factor", topic, factor }, moveOptions, tunnelled);
        if (minIsr !== undefined) await setMinIsr(admin, topic, minIsr);
      }
    } else {
      const { partitions } = await readLayout(admin.client);
      const isLeaving = (id: number): boolean =>
        step.brokers.includes(id) || (step.areTopicsUnknown === true && step.brokers.includes(hostOfBroker(id)));
      const brokers = [...new Set(partitions.flatMap(({ replicas }) => replicas))]
        .filter(isLeaving)
        .toSorted((a, b) => a - b);
      if (step.areTopicsUnknown) {
        const tooWide = partitions.filter(({ replicas }) => replicas.length > hostCount);
        await lowerMinIsr(admin, new Set(tooWide.map(({ topic }) => topic)), narrowedMinIsr(spec));
      }
      const goal = { kind: "drain", brokers, factorMax: hostCount } as const;
      if (brokers.length > 0) await reachGoal(admin, goal, moveOptions, tunnelled);
      await requireNoHiddenReplicas(admin.client, step.brokers);
    }
  });
}

async function setMinIsr({ cluster }: Admin, topic: string, minIsr: number): Promise<void> {
  await alterConfigs(cluster, { type: "topic", name: topic }, { set: new Map([[MIN_ISR, String(minIsr)]]), unset: [] });
}

async function lowerMinIsr(admin: Admin, topics: Iterable<string>, minIsr: number): Promise<void> {
  for (const topic of topics) {
    const configs = await configsOf(admin.cluster, { type: "topic", name: topic });
    const stored = configs.find(({ name, source }) => name === MIN_ISR && source.startsWith("DYNAMIC_"));
    if (Number(stored?.value) > minIsr) await setMinIsr(admin, topic, minIsr);
  }
}

/**
 * Makes a replica that is out of sync the leader, since it would otherwise copy an empty replacement and lose its own
 * records too. A partition that has none, and no replacement to wait for, gets an empty one. Returns those still to do.
 */
async function revive(
  { client }: Admin,
  wanted: readonly TopicPartition[] | undefined,
  lost: readonly number[],
  staying: readonly number[],
): Promise<TopicPartition[]> {
  const { partitions, brokers } = await readLayout(client);
  const live = brokers.map(({ id }) => id);
  const names = new Set(
    (wanted ?? partitions.filter((one) => holdersOf(one).every((id) => lost.includes(id)))).map(partitionName),
  );
  const left = partitions.filter(
    (one) => names.has(partitionName(one)) && (one.leader < 0 || lost.includes(one.leader)),
  );
  if (lost.some((id) => live.includes(id))) return left;
  const electable = left.filter(({ replicas }) => replicas.some((id) => live.includes(id)));
  const stranded = left.filter((one) => !electable.includes(one) && !holdersOf(one).some((id) => staying.includes(id)));
  const targets = stranded.map(({ topic, partition, replicas }, index) => {
    const kept = replicas.filter((id) => staying.includes(id));
    const free = live.filter((id) => !kept.some((other) => hostOfBroker(other) === hostOfBroker(id)));
    const spare = free.length > 0 ? free : live;
    return { topic, partition, replicas: [spare[index % spare.length] ?? -1, ...kept] };
  });
  if (targets.length > 0) await alterReassignments(client, targets, REQUEST_TIMEOUT_MS);
  if (electable.length > 0) await electPartitionLeaders(client, "UNCLEAN", electable, REQUEST_TIMEOUT_MS);
  return [...electable, ...stranded];
}
