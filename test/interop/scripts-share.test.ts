import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ShareConsumer } from "../../src/kafka/client/share/share-consumer.ts";
import { apacheKafkaClassPath, mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { JVM_MS_MAX, NEWEST_KAFKA, startNewestKafka } from "../support/apache/newest-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { eventually, run, temporaryDirectory } from "../support/harness/processes.ts";

/** Our scripts for share groups print what Apache's newest tools print, on Apache's broker and on ours. */

const reference = (await apacheKafkaClassPath("2.7.1")) ?? "";
const newest = (await apacheKafkaClassPath(NEWEST_KAFKA)) ?? "";
const tools =
  (await mavenClassPath(`kafka-tools-${NEWEST_KAFKA}`, [`org.apache.kafka:kafka-tools:${NEWEST_KAFKA}`])) ?? "";

const BIN = resolve(import.meta.dirname, "../../bin");
const CLASSES = {
  "share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
  "console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
};
const SINGLE = { "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1, "min.insync.replicas": 1 };

const BROKERS = {
  async apache(directory) {
    const { bootstrap, server } = await startNewestKafka(newest, directory, {
      ...SINGLE,
      "share.coordinator.state.topic.num.partitions": 1,
      "share.coordinator.state.topic.replication.factor": 1,
      "share.coordinator.state.topic.min.isr": 1,
    });
    return { bootstrap, close: () => server.stop("SIGKILL") };
  },
  async odradek() {
    const cluster = await KafkaCluster.plan(["odradek"], reference, { settings: SINGLE });
    await cluster.broker(1).start();
    return cluster;
  },
};

describe.runIf(![reference, newest, tools].includes("")).each(Object.keys(BROKERS))("on the broker of %s", (engine) => {
  let directory;
  let cluster;

  const words = (line) => `${line} --bootstrap-server ${cluster.bootstrap}`.split(" ");
  const apache = (tool, line) => run(JAVA, [...jvm(tools, CLASSES[tool]), ...words(line)], { timeoutMs: JVM_MS_MAX });
  const ours = (tool, line) => run(join(BIN, `kafka-${tool}.sh`), words(line));

  async function odradek(line, input = "") {
    const { code, stdout, stderr } = await run(join(BIN, "odradek"), words(line), { input });
    expect({ code, stderr }).toEqual({ code: 0, stderr });
    return stdout;
  }

  const rewind = (group) => odradek(`groups reset ${group} --share --topic jobs --to-earliest --execute`);

  /** `prepare` runs before each of the two tools. */
  async function compare(line, expected, { tool = "share-groups", prepare = async () => {} } = {}) {
    const results = [];
    for (const runTool of [ours, apache]) {
      await prepare();
      const { code, stdout } = await runTool(tool, line);
      results.push({ code, stdout });
    }
    expect.soft(results[0], line).toEqual(results[1]);
    expect.soft(results[0].stdout, line).toMatch(expected);
  }

  beforeAll(async () => {
    directory = temporaryDirectory();
    cluster = await BROKERS[engine](directory.path);
    await odradek("topics create jobs -p 1 -r 1");
    await odradek("produce jobs --key-separator :", "a:1\nb:2\nc:3\n");
  }, 2 * JVM_MS_MAX);

  afterAll(async () => {
    await cluster?.close();
    directory.remove();
  });

  test("consumers take each record once, from where the group starts", async () => {
    const take = "consume jobs --share-group first --from-beginning --print delivery,value";
    expect(await odradek(`${take} --max 2`)).toBe("Delivery:1\t1\nDelivery:1\t2\n");
    expect(await odradek(`${take} --timeout 100ms`)).toBe("Delivery:1\t3\n");

    const configured = await ours(
      "configs",
      "--alter --entity-type groups --entity-name second --add-config share.auto.offset.reset=earliest",
    );
    expect(configured.stdout).toBe("Completed updating config for group second.\n");
    expect((await ours("configs", "--describe --entity-type groups")).stdout).toMatch(
      /^Dynamic configs for group second are:\n {2}share.auto.offset.reset=earliest /,
    );
    const printed = ["timestamp", "partition", "offset", "delivery", "headers", "key"].map(
      (field) => `--formatter-property print.${field}=true`,
    );
    expect((await ours("console-share-consumer", "--topic jobs --group second --max-messages 1")).stdout).toBe("1\n");
    await compare(
      `--topic jobs --group second --max-messages 3 ${printed.join(" ")}`,
      "Offset:2\tDelivery:1\tNO_HEADERS\tc\t3\n",
      {
        tool: "console-share-consumer",
        prepare: () => rewind("second"),
      },
    );
  });

  test("a group with a member is described, and is neither reset nor deleted", async () => {
    await rewind("busy");
    const client = ownClient(cluster.bootstrap);
    onTestFinished(() => client.close());
    const consumer = new ShareConsumer(client, { groupId: "busy", topics: ["jobs"] });
    const records = await consumer.poll(30_000);
    for (const [index, type] of ["accept", "renew", "reject"].entries()) consumer.acknowledge(records[index], type);
    expect(await consumer.commit()).toMatchObject([{ error: undefined }]);
    consumer.acknowledge(records[1], "release");
    expect(await consumer.commit()).toMatchObject([{ error: undefined }]);
    await eventually("the lag is 1", async () => (await odradek("groups describe busy --json")).includes('"lag":1'));

    await compare("--list --state stable", /busy +Stable/);
    await compare("--describe --all-groups --verbose", /busy +jobs +0 +\S+ +1 +1\n/);
    await compare("--describe --group busy --members --verbose", "jobs:0");
    await compare("--describe --group busy --state --verbose", "Stable");
    await compare("--reset-offsets --group busy --all-topics --to-latest --execute", /^$/);
    await compare("--delete --group busy", "is not EMPTY");
    await consumer.close();
  });

  test("an empty group is reset and deleted", async () => {
    const prepare = () => rewind("idle");
    const plan = join(directory.path, "plan.csv");
    writeFileSync(plan, "jobs,0,2\n");
    await compare("--describe --group idle", "GroupIdNotFoundException");
    await compare(`--reset-offsets --group idle --from-file ${plan} --execute`, /idle +jobs +0 +2\n/);
    await compare("--reset-offsets --group idle --all-topics --to-current --dry-run --export", "jobs,0,2");
    await compare("--delete-offsets --group idle --topic jobs --topic none", /jobs +Successful/, { prepare });
    await compare("--describe --group idle", "no offset information");
    await compare("--delete --group idle --group none", "deleted successfully: 'idle'", { prepare });
  });
});
