import { expect, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { outputOf, type Site } from "../support/clusters/site.ts";
import {
  caughtUp,
  kcat,
  OFFSET_GAP,
  OFTEN,
  recordsOf,
  startSite,
  until,
  writeTransactions,
} from "../support/clusters/standby.ts";

const classPath = await apacheKafkaClassPath("2.7.1");

const java = (main: string) => [JAVA, ...jvm(classPath ?? "", main, ["-Xmx512m"])];

/** Runs Apache's servers on the node's directories during `work`. */
async function onApache(site: Site, work: () => Promise<void>): Promise<void> {
  await site.stopNode();
  const member = site.spawn([
    ...java("org.apache.zookeeper.server.quorum.QuorumPeerMain"),
    site.path("node-1/config/zookeeper.properties"),
  ]);
  const patience = ["--override", "zookeeper.connection.timeout.ms=60000"];
  const broker = site.spawn([...java("kafka.Kafka"), site.path("node-1/config/server.properties"), ...patience]);
  await until(
    "Apache's broker serves",
    () => /KafkaServer id=\d+\] started/.test(broker.output),
    () => broker.output,
  );
  // Apache's broker starts before the controller has told it of the topics.
  const hasLeader = async () => /"orders".*\n.*leader 1/.test((await kcat(site, ["-L"])).join("\n"));
  await until("the topic has a leader", hasLeader, () => broker.output);
  await work();
  await broker.stop();
  await member.stop();
  await site.startNode();
}

test.skipIf(classPath === undefined)(
  "Apache Kafka 2.7.1 serves a standby's directories, and its follower changes no offset meanwhile",
  async () => {
    const [source, standby] = await Promise.all([startSite("--topic", "orders:1"), startSite()]);
    await writeTransactions(source, "orders", "early");
    await outputOf(source.odradek("consume orders --group billing --from-beginning --max 1".split(" ")));
    const follower = standby.follow([...source.asSource, ...OFTEN]);
    await caughtUp(standby, follower);
    const early = await recordsOf(source, "orders");

    await onApache(standby, async () => {
      await writeTransactions(source, "orders", "late");
      const reason = "cannot keep offsets";
      await until(
        "the follower says why it waits",
        () => follower.output.includes(reason),
        () => follower.output,
      );
      expect(await standby.standby("status")).toMatchObject({ code: 1, stdout: expect.stringContaining(reason) });
      expect(await recordsOf(standby, "orders")).toEqual(early);
      expect(await kcat(standby, ["-Q", "-t", "orders:0:-1"])).toEqual(["orders [0] offset 8"]);
    });

    await caughtUp(standby, follower);
    const all = await recordsOf(source, "orders");
    await source.kill();
    await outputOf(standby.standby("take-over", "--without-source"));
    await onApache(standby, async () => {
      expect(await recordsOf(standby, "orders")).toEqual(all);
      await writeTransactions(standby, "orders", "new");
      expect(await kcat(standby, ["-c", "5", "-f", "%o %s\\n", "-G", "billing", "orders"])).toEqual([
        "4 early-2",
        "8 late-0",
        "12 late-2",
        `${OFFSET_GAP + 16} new-0`,
        `${OFFSET_GAP + 20} new-2`,
      ]);
    });
    expect(await recordsOf(standby, "orders", "%s")).toEqual("early-0 early-2 late-0 late-2 new-0 new-2".split(" "));
  },
);
