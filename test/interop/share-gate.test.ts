import { expect, onTestFinished, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";

const reference = (await apacheKafkaClassPath("2.7.1")) ?? "";

test.runIf(reference !== "")(
  "share groups get a clear error while a broker of Apache Kafka 2.7.1 is live",
  { timeout: 120_000 },
  async () => {
    const cluster = await KafkaCluster.plan(["odradek", "odradek"], reference, {
      settings: { "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1 },
    });
    onTestFinished(() => cluster.close());
    await Promise.all(cluster.brokers.map((broker) => broker.start()));
    await cluster.waitForAllBrokers();
    const host = realHost({ logLevel: "silent" });
    const bootstrap = cluster.brokers.map(({ port }) => ({ host: "127.0.0.1", port }));
    const client = new KafkaClient({
      host,
      bootstrap,
      clientId: "test",
      requestTimeoutMs: 30_000,
      random: host.random,
    });
    onTestFinished(() => client.close());
    const coordinator = await client.coordinatorOf("g");
    const other = cluster.brokers.find(({ id }) => id !== coordinator);
    const requests = [
      [apis.shareGroupHeartbeat, { groupId: "g", memberId: "m", memberEpoch: 0, subscribedTopicNames: ["t"] }],
      [apis.alterShareGroupOffsets, { groupId: "h", topics: [] }],
    ] as const;
    const expectResponses = async (response: object): Promise<void> => {
      for (const [api, request] of requests)
        await expect
          .poll(() => client.send(coordinator, api, () => request), { timeout: 40_000 })
          .toMatchObject({ response });
    };

    await other.stop();
    await cluster.waitForDeregistration(other.id);
    other.switchTo("apache");
    await other.start();
    await expectResponses({
      errorCode: ErrorCode.UNSUPPORTED_VERSION,
      errorMessage: expect.stringContaining(`share groups, because these live brokers lack the protocol: ${other.id}`),
    });
    await other.stop();
    await expectResponses({ errorCode: ErrorCode.NONE });
  },
);
