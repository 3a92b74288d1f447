import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { brokerError } from "../kafka-client.ts";
import { partitionOffsets } from "../partition-offsets.ts";
import type { PartitionState } from "./assigned-partitions.ts";
import type { ConsumerContext } from "./context.ts";
import type { GroupMember } from "./group-member.ts";

/** Resolves the start offsets of partitions that have no position. */
export async function resolvePositions(
  { client, options, partitions }: ConsumerContext,
  member: GroupMember | undefined,
  unpositioned: readonly PartitionState[],
): Promise<void> {
  const byGroup = unpositioned.filter(({ start }) => start === "committed");
  if (byGroup.length > 0) {
    const committed = await must(member, "member").committed(byGroup, {
      requireStable: options.readCommitted,
    });
    for (const { topic, partition, offset, leaderEpoch } of committed) {
      const state = byGroup.find((other) => other.topic === topic && other.partition === partition);
      if (state === undefined) continue;
      if (offset < 0) state.start = options.reset;
      else [state.position, state.leaderEpoch] = [offset, leaderEpoch];
    }
  }
  const places = unpositioned.flatMap((state) =>
    state.position === undefined && (state.start === "earliest" || state.start === "latest")
      ? [{ state, at: state.start }]
      : [],
  );
  const orphan = unpositioned.find(({ position, start }) => position === undefined && start === "none");
  if (orphan !== undefined)
    throw new OperationalError(
      "ERR_NO_OFFSET",
      `no start offset for ${orphan.topic}-${orphan.partition}: ` +
        "the committed offset is missing or out of range, and there is no reset policy",
    );
  const ends = await partitionOffsets(
    client,
    places.map(({ state: { topic, partition }, at }) => ({ topic, partition, at })),
    { readCommitted: options.readCommitted, retryTimeoutMs: 0 },
  );
  for (const [index, { code, offset }] of ends.entries()) {
    const { state } = must(places[index], "partition state");
    if (code === ErrorCode.NONE) [state.position, state.leaderEpoch] = [offset, -1];
    partitions.markPosition(state);
  }
  const failed = ends.find(({ code }) => code !== ErrorCode.NONE);
  if (failed !== undefined)
    throw brokerError(`failed to look up the start offset of ${failed.topic}-${failed.partition}`, failed.code);
}
