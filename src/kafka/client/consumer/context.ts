import type { KafkaClient } from "../kafka-client.ts";
import type { AssignedPartitions } from "./assigned-partitions.ts";
import type { ConsumerOptions } from "./consumer-options.ts";
import type { ConsumerTasks } from "./consumer-tasks.ts";

/** What the parts of one consumer share. */
export interface ConsumerContext {
  readonly client: KafkaClient;
  readonly options: ConsumerOptions;
  readonly tasks: ConsumerTasks;
  readonly partitions: AssignedPartitions;
}
