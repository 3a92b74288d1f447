import type { Step } from "../znodes/requests.ts";
import type { ControllerPartition } from "./context.ts";
import type { ControllerState } from "./state.ts";

const FACTOR_KEYS: ReadonlyMap<string, string> = new Map([
  ["__consumer_offsets", "offsets.topic.replication.factor"],
  ["__transaction_state", "transaction.state.log.replication.factor"],
]);

/** Warns of new partitions that have one replica although the cluster has brokers for more. */
export function* warnOfSingleReplicas(state: ControllerState, partitions: readonly ControllerPartition[]): Step<void> {
  const brokers = state.context.brokers.size;
  if (brokers < 2) return;
  const factor = Math.min(3, brokers);
  const single = partitions.filter(({ assignment }) => assignment.replicas.length === 1);
  yield* state.slices.forEach(new Set(single.map((partition) => partition.topic)), (topic) => {
    const key = FACTOR_KEYS.get(topic);
    state.log("warn", "Topic has only one replica: it is unavailable while a broker is down, and lost with its disk", {
      topic,
      brokers,
      action:
        key === undefined
          ? `Run odradek topics alter ${topic} --replication-factor ${factor}. If the brokers set default.replication.factor=1, remove that`
          : `Run odradek topics alter ${topic} --replication-factor ${factor}, and set ${key}=${factor} on every broker`,
    });
  });
}
