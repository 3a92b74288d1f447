import { must } from "../../lib/assert.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { TAKE_OVER_EPOCH_STEP } from "../protocol/extensions.ts";
import type { Step } from "../znodes/requests.ts";
import { EPOCH_MAX, type ControllerPartition } from "./context.ts";
import type { ControllerEvent, Elected } from "./effects.ts";
import { changePartitionStates } from "./partition-states.ts";
import type { ControllerState } from "./state.ts";

/** Lets each partition's leader go on in an epoch far above both its own and that of the cluster whose records it has got. */
export function* onRaiseEpochs(
  state: ControllerState,
  { partitions, ticket }: ControllerEvent & { kind: "raiseEpochs" },
): Step<void> {
  const { context } = state;
  const raised = new Set<ControllerPartition>();
  const checked = partitions.map(({ sourceEpoch, ...named }) => {
    const partition = context.partition(named.topic, named.partition);
    if (partition === undefined || context.deletionQueued.has(partition.topic))
      return { named, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION };
    if (partition.state !== "online") return { named, errorCode: ErrorCode.LEADER_NOT_AVAILABLE };
    const epoch = Math.max(partition.highestEpoch, sourceEpoch) + TAKE_OVER_EPOCH_STEP;
    if (epoch > EPOCH_MAX) return { named, errorCode: ErrorCode.INVALID_REQUEST };
    // The election adds 1.
    if (!raised.has(partition)) context.noteLeaderEpoch(partition, epoch - 1);
    raised.add(partition);
    return { named, partition };
  });
  const failures = yield* changePartitionStates(state, [...raised], "online", "renewal");
  const elected = checked.map(({ named, partition, errorCode = ErrorCode.LEADER_NOT_AVAILABLE }): Elected => {
    if (partition === undefined || failures.has(partition))
      return { ...named, outcome: { kind: "failed", errorCode, message: null } };
    return { ...named, outcome: { kind: "leader", leader: must(partition.leadership, "leadership").leader } };
  });
  state.effects.push({ kind: "answer", ticket, answer: { api: "electLeaders", elected } });
}
