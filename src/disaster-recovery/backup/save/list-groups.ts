import type { ListedGroup } from "../../../kafka/client/admin/group-admin.ts";
import { brokerError, type KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, partitionForKey } from "../../../kafka/protocol/internal-topics.ts";
import { describeGroups } from "../../../kafka/protocol/messages/describe-groups.ts";
import { listGroups } from "../../../kafka/protocol/messages/list-groups.ts";
import { must } from "../../../lib/assert.ts";
import { orFailure } from "./attempts.ts";

/**
 * ListGroups reports no error for a partition of the offsets topic that no broker serves. So a broker's list counts
 * for a partition only if, before and after it, that broker describes a made-up group of the partition.
 */

export interface GroupListing {
  readonly groups: Omit<ListedGroup, "coordinator">[];
  /** By partition of the offsets topic: the broker that listed it, or why none did. */
  readonly coordinators: (number | Error | undefined)[];
}

/** The name of no group or topic. */
export const PROBE = "odradek-backup-probe";
/** Later versions of DescribeGroups return an error for an unknown group. */
const VERSIONS = { last: 5 } as const;

export async function listAllGroups(client: KafkaClient, partitions: number): Promise<GroupListing> {
  const probes = new Map<number, string>();
  for (let n = 0; probes.size < partitions; n++)
    probes.set(partitionForKey(`${PROBE}-${n}`, partitions), `${PROBE}-${n}`);
  const { groups, coordinators }: GroupListing = { groups: [], coordinators: [] };
  const leaderOf = (partition: number): number =>
    client.partition({ topic: GROUP_METADATA_TOPIC, partition })?.leader ?? -1;
  const unlisted = (): number[] => [...probes.keys()].filter((one) => typeof coordinators[one] !== "number");
  const listAt = async (broker: number): Promise<void> => {
    const led = unlisted().filter((partition) => leaderOf(partition) === broker);
    const ids = led.map((partition) => must(probes.get(partition), "the partition's probe"));
    const codes = await orFailure(listBetweenProbes(client, broker, ids, groups));
    for (const [index, partition] of led.entries())
      coordinators[partition] = codes instanceof Error ? codes : coordinatorOr(broker, must(codes[index], "a code"));
  };
  await client.retry({ again: () => coordinators.find((one) => one instanceof Error) ?? false }, async () => {
    if (coordinators.length > 0) await orFailure(client.metadata([GROUP_METADATA_TOPIC]));
    await Promise.all([...new Set(unlisted().map(leaderOf))].map(listAt));
  });
  return { groups, coordinators };
}

function coordinatorOr(broker: number, code: number): number | Error {
  // A user who may not describe all groups gets a warning instead.
  if (code === ErrorCode.NONE || code === ErrorCode.GROUP_AUTHORIZATION_FAILED) return broker;
  return brokerError(`a partition of ${GROUP_METADATA_TOPIC} has no ${broker < 0 ? "leader" : "coordinator"}`, code);
}

/** Adds the broker's groups to `into`, and returns an error code for each probe. */
async function listBetweenProbes(
  client: KafkaClient,
  broker: number,
  probes: readonly string[],
  into: GroupListing["groups"],
): Promise<number[]> {
  if (broker < 0) return probes.map(() => ErrorCode.LEADER_NOT_AVAILABLE);
  const before = await probeGroups(client, broker, probes);
  if (before.every((code) => coordinatorOr(broker, code) !== broker)) return before;
  const { response } = await client.send(broker, listGroups, () => ({ statesFilter: [], typesFilter: [] }));
  if (response.errorCode !== ErrorCode.NONE) return probes.map(() => response.errorCode);
  for (const { groupId, groupState: state, protocolType, groupType } of response.groups)
    into.push({ groupId, state, protocolType, type: groupType.toLowerCase() });
  return (await probeGroups(client, broker, probes)).map((code, index) => code || must(before[index], "a code"));
}

/** The error code with which the broker describes each group. */
export async function probeGroups(
  client: KafkaClient,
  broker: number | "any",
  groups: readonly string[],
): Promise<number[]> {
  const request = { groups, includeAuthorizedOperations: false };
  const { response } = await client.send(broker, describeGroups, () => request, { versions: VERSIONS });
  const codes = new Map(response.groups.map(({ groupId, errorCode }) => [groupId, errorCode]));
  return groups.map((group) => codes.get(group) ?? ErrorCode.UNKNOWN_SERVER_ERROR);
}
