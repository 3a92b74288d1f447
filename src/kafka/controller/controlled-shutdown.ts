import { ErrorCode } from "../protocol/error-codes.ts";
import type { Step } from "../znodes/requests.ts";
import type { ControllerPartition } from "./context.ts";
import type { ControllerEvent } from "./effects.ts";
import { changePartitionStates } from "./partition-states.ts";
import { changeReplicaStates } from "./replica-states.ts";
import type { ControllerState } from "./state.ts";

/**
 * Handles ControlledShutdown: moves the broker's leaderships to other replicas and removes it from the ISRs. The
 * response lists the partitions it still leads because no other replica is in sync; the broker may retry. Partitions
 * with a single replica are left alone.
 *
 * From then on the broker is not elected or put in a new partition's ISR, but UpdateMetadata lists it until its
 * registration is removed. Source: KafkaController.scala, doControlledShutdown.
 */
export function* onControlledShutdown(
  state: ControllerState,
  event: ControllerEvent & { kind: "controlledShutdown" },
): Step<void> {
  const { context, batch, effects } = state;
  const { brokerId, brokerEpoch, ticket } = event;
  const answer = (errorCode: ErrorCode, remaining: readonly ControllerPartition[] = []): void => {
    const remainingPartitions = remaining.map(({ topic, index }) => ({ topicName: topic, partitionIndex: index }));
    effects.push({
      kind: "answer",
      ticket,
      answer: { api: "controlledShutdown", response: { errorCode, remainingPartitions } },
    });
  };
  const broker = context.brokers.get(brokerId);
  if (broker === undefined) return answer(ErrorCode.BROKER_NOT_AVAILABLE);
  if (brokerEpoch !== -1 && brokerEpoch < broker.epoch) return answer(ErrorCode.STALE_BROKER_EPOCH);
  context.shuttingDown.add(brokerId);
  const replicated = context.partitionsWhere(
    ({ topic, assignment, leadership }) =>
      assignment.replicas.includes(brokerId) &&
      assignment.replicas.length > 1 &&
      leadership !== undefined &&
      !context.deletionQueued.has(topic),
  );
  const isLed = ({ leadership }: ControllerPartition): boolean => leadership?.leader === brokerId;
  const [led, followed] = [replicated.filter(isLed), replicated.filter((partition) => !isLed(partition))];
  yield* changePartitionStates(state, led, "online", "controlledShutdown");
  yield* state.slices.forEach(followed, (partition) => batch.addStopReplica(brokerId, partition, false));
  yield* batch.send();
  yield* changeReplicaStates(
    state,
    followed.map((partition) => ({ partition, broker: brokerId })),
    "offline",
  );
  const remaining = replicated.filter(isLed);
  state.log("info", "Handled controlled shutdown request", {
    broker: brokerId,
    led: led.length,
    followed: followed.length,
    remaining: remaining.length,
  });
  answer(ErrorCode.NONE, remaining);
}
