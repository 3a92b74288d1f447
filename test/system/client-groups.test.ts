import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { administer, installPlatformatic, kafkaJs, platformaticKafka } from "../support/client-matrix/drivers/node.ts";
import { testClient, testFailover } from "../support/client-matrix/judge.ts";
import { StartedCluster } from "../support/clusters/local-cluster.ts";
import { startCluster } from "../support/clusters/odradek-cluster.ts";

/** Clients from npm, against a cluster started by `npm start`. */

await installPlatformatic();

describe("on a cluster", () => {
  let cluster: StartedCluster;

  beforeAll(async () => {
    cluster = await StartedCluster.start();
  });

  afterAll(() => cluster?.close());

  testClient("kafkajs", () => ({ cluster, client: kafkaJs(cluster.bootstrap) }));

  testClient("@platformatic/kafka", () => ({ cluster, client: platformaticKafka(cluster.bootstrap) }));

  test.each(["kafkajs.mjs", "platformatic.mjs"] as const)(
    "the admin client of %s sets a group's offsets, and lists, describes and deletes the group",
    async (script) => {
      const topic = `administered-by-${script}`;
      await cluster.createTopic(topic, 3);
      await cluster.inSync(topic);
      const seen = await administer(script, { bootstrap: cluster.bootstrap, groupId: `${topic}-group`, topic });
      expect(seen).toMatchObject({
        listed: true,
        state: expect.stringMatching(/^empty$/i) as unknown,
        listedStill: false,
      });
    },
  );
});

test("groups survive the loss of their coordinator", { timeout: 180_000 }, async () => {
  // This needs a cluster that does not restart killed brokers.
  const cluster = await startCluster();
  try {
    await testFailover(cluster, [kafkaJs(cluster.bootstrap), platformaticKafka(cluster.bootstrap)]);
  } finally {
    await cluster.close();
  }
});
