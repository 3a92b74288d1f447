import { ZERO_UUID } from "../../../codec/model.ts";
import { must } from "../../../lib/assert.ts";
import type { ErrorCode } from "../../protocol/error-codes.ts";
import type { Fetched, FetchOptions, PartitionFetch } from "../../replication/fetch.ts";
import type { Partition } from "../../replication/partition.ts";
import type { PartitionBench } from "../../replication/testing/partition-bench.ts";
import type { ConsumerView, FetchPartition } from "../fetch/consumer-view.ts";
import { SingleFetch } from "../fetch/full-fetch.ts";

export interface TestTarget extends PartitionFetch {
  readonly partition: Partition | ErrorCode;
}

/** Reads given partitions in a session for one request, with options that no single request has. */
export async function fetchFrom(
  targets: readonly TestTarget[],
  options: FetchOptions,
  { node, traffic }: PartitionBench,
): Promise<Fetched[]> {
  const session = new SingleFetch(false, { timers: node.host.timers, traffic });
  for (const [index, target] of targets.entries())
    session.add({ ...target, topic: "", topicId: ZERO_UUID, partition: index, logStartOffset: -1 });
  const view = {
    inputs: () => undefined,
    targetOf: ({ partition }: FetchPartition) => ({ partition: targets[partition]?.partition }),
    mayRedirect: () => false,
  };
  void session.lookUp(view as unknown as ConsumerView, options);
  const results = must(await session.read(options), "the results");
  session.endRequest();
  return results.map(({ fetched }) => fetched);
}
