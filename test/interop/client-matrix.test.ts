// @tier release
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import type { ClientUnderTest, Consumer } from "../support/client-matrix/client.ts";
import { JavaTools, javaClient, javaScripts } from "../support/client-matrix/drivers/java.ts";
import { hasKcat, kcat } from "../support/client-matrix/drivers/kcat.ts";
import { hasKafkaPython, kafkaPython } from "../support/client-matrix/drivers/kafka-python.ts";
import { confluentKafka, hasConfluentKafka } from "../support/client-matrix/drivers/python.ts";
import { GroupUnderTest } from "../support/client-matrix/group.ts";
import { createTopic, testClient, testFailover } from "../support/client-matrix/judge.ts";
import type { BrokerKind, KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { StartedCluster } from "../support/clusters/local-cluster.ts";
import { eventually } from "../support/harness/processes.ts";
import { startCluster } from "../support/clusters/odradek-cluster.ts";

/**
 * Third-party clients against a cluster started by `npm start`. MATRIX_CLUSTER=apache runs the same tests
 * against Apache Kafka 2.7.1, to validate the tests themselves.
 */

const KIND = (process.env["MATRIX_CLUSTER"] ?? "odradek") as BrokerKind;
const reference = await JavaTools.of("reference");
const newest = await JavaTools.of("newest");

interface Candidate {
  readonly name: string;
  readonly staticMembers?: boolean;
  readonly cooperativeMembers?: boolean;
  readonly of: (bootstrap: string) => ClientUnderTest;
}

const java = (tools: JavaTools | undefined, cooperativeMembers = false): Candidate[] =>
  tools === undefined
    ? []
    : [
        {
          name: `Java ${tools.release.version}`,
          staticMembers: true,
          cooperativeMembers,
          of: (bootstrap) => javaClient(tools, bootstrap),
        },
      ];
const candidates: readonly Candidate[] = [
  ...(hasKcat ? [{ name: "kcat", of: kcat }] : []),
  ...(hasConfluentKafka
    ? [{ name: "confluent-kafka", staticMembers: true, cooperativeMembers: true, of: confluentKafka }]
    : []),
  ...(hasKafkaPython ? [{ name: "kafka-python", of: kafkaPython }] : []),
  ...java(reference),
  ...java(newest, true),
  ...[reference, newest].flatMap((tools) =>
    tools === undefined
      ? []
      : [
          {
            name: `Kafka's scripts ${tools.release.version}`,
            of: (bootstrap: string) => javaScripts(tools, bootstrap),
          },
        ],
  ),
];

async function apacheOrOurs(): Promise<KafkaCluster> {
  return startCluster({
    kind: KIND,
    classPath: KIND === "apache" ? ((await apacheKafkaClassPath("2.7.1")) ?? "") : "",
  });
}

describe.runIf(candidates.length > 0)("on a cluster", () => {
  let cluster: KafkaCluster | StartedCluster;

  beforeAll(async () => {
    cluster = KIND === "apache" ? await apacheOrOurs() : await StartedCluster.start();
  }, 120_000);

  afterAll(() => cluster?.close());

  for (const { name, of, ...options } of candidates)
    testClient(name, () => ({ cluster, client: of(cluster.bootstrap) }), options);

  test.runIf(candidates.length > 1)("a group that mixes all clients has one owner for each partition", async () => {
    // The scripts use the Java consumer, which is already included.
    const clients = candidates.filter(({ name }) => !name.startsWith("Kafka's")).map(({ of }) => of(cluster.bootstrap));
    const tested = new GroupUnderTest(cluster, { name: "mixed", partitions: clients.length });
    try {
      await createTopic({ cluster, client: clients[0] as ClientUnderTest }, tested.topic, tested.partitions);
      for (const client of clients) tested.join(client);
      await tested.waitForAssignment();
      for (const client of clients) await tested.produce(client, 30);
      await tested.expectConsumedOnce();
      await tested.committed();
    } finally {
      await tested.close();
    }
  });

  test.runIf(reference !== undefined && newest !== undefined)(
    "kafka-consumer-groups.sh of both Java releases describes all groups identically",
    async () => {
      const described = async (tools: JavaTools | undefined): Promise<string[]> =>
        ((await tools?.describeGroups(cluster.bootstrap)) ?? []).map((line) => JSON.stringify(line)).toSorted();
      const byReference = await described(reference);
      expect(byReference.length).toBeGreaterThanOrEqual(candidates.length * 4);
      expect(await described(newest)).toEqual(byReference);
    },
  );

  test(
    "kafka-consumer-groups.sh of both Java releases lists groups, resets offsets, and deletes offsets and groups",
    { timeout: 120_000 },
    async () => {
      await Promise.all([reference, newest].filter((tools) => tools !== undefined).map((tools) => administer(tools)));
    },
  );

  async function administer(tools: JavaTools): Promise<void> {
    const name = `administered-by-${tools.release.version}`;
    const tested = new GroupUnderTest(cluster, { name, partitions: 3 });
    const { topic, group, observer } = tested;
    const client = javaClient(tools, cluster.bootstrap);
    const groups = (...args: readonly string[]): Promise<string> => tools.consumerGroups(cluster.bootstrap, ...args);
    const stored = (): Promise<[number, number][]> =>
      observer.committed(group, topic, 3).then((offsets) => [...offsets]);
    try {
      await cluster.createTopic(topic, 3);
      tested.join(client);
      await tested.waitForAssignment();
      await tested.produce(client, 60);
      await tested.committed();
      expect(await groups("--list", "--state", "Stable")).toMatch(new RegExp(`^${group} +Stable`, "m"));
      expect(await groups("--describe", "--group", group, "--members", "--verbose")).toMatch(
        new RegExp(`^${group} +\\S+ +/\\S+ +java +3 +`, "m"),
      );
      expect(await groups("--delete", "--group", group)).toContain("GroupNotEmptyException");
      await tested.stop(tested.members[0] as Consumer);
      await eventually("the group is empty", async () => (await observer.group(group)).state === "Empty");
      await groups("--group", group, "--topic", `${topic}:0,1`, "--reset-offsets", "--to-offset", "1", "--execute");
      expect((await stored()).slice(0, 2)).toEqual([
        [0, 1],
        [1, 1],
      ]);
      await groups("--delete-offsets", "--group", group, "--topic", `${topic}:1`);
      expect((await stored()).map(([partition]) => partition)).toEqual([0, 2]);
      expect(await groups("--delete", "--group", group)).toContain("successful");
      expect(await groups("--list")).not.toContain(group);
    } finally {
      await tested.close();
    }
  }
});

test.runIf(candidates.length > 0)("groups survive the loss of their coordinator", { timeout: 180_000 }, async () => {
  // This needs a cluster that does not restart killed brokers.
  const cluster = await apacheOrOurs();
  try {
    await testFailover(
      cluster,
      candidates
        .filter(({ name }) => ["confluent-kafka", "kafka-python", "Java 2.7.1"].includes(name))
        .map(({ of }) => of(cluster.bootstrap)),
    );
  } finally {
    await cluster.close();
  }
});
