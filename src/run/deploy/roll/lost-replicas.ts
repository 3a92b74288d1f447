import { partitionName } from "../../../admin/partitions.ts";
import { readLayout } from "../../../admin/rebalance/survey.ts";
import type { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { partitionOffsets } from "../../../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { serviceOfBroker } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { dataDirectories } from "../layout.ts";
import { bash, type Script } from "../remote/script.ts";
import { step } from "./scripts.ts";

/** An empty broker keeps the partitions whose only replica it had offline, until their loss is accepted. */

const LOSS_FILE = "records-lost";
const RETRY_MS = 500;

/** For brokers of one server. */
export function acceptLossScript(spec: ClusterSpec, brokers: readonly number[]): Script {
  const directories = brokers.flatMap((id) => dataDirectories(spec, serviceOfBroker(id)));
  return step(spec, [
    bash`
      for path in ${directories}; do
        inside "$path" find . -mindepth 2 -maxdepth 2 -ignore_readdir_race -name ${LOSS_FILE} -delete
      done`,
  ]);
}

/** The partitions with one replica, on one of these brokers, that are not served. */
export async function unservedOnlyReplicas(client: KafkaClient, brokers: readonly number[]): Promise<string[]> {
  const { partitions } = await readLayout(client);
  const queries = partitions
    .filter(({ replicas }) => replicas.length === 1 && replicas.some((id) => brokers.includes(id)))
    .map(({ topic, partition }) => ({ topic, partition, at: "earliest" as const }));
  const results = await partitionOffsets(client, queries, { retryTimeoutMs: RETRY_MS, hasFreshLeaders: true });
  return results.filter(({ code }) => code !== ErrorCode.NONE).map(partitionName);
}
