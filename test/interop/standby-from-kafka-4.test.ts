import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JVM_MS_MAX, NEWEST_KAFKA, startNewestKafka } from "../support/apache/newest-kafka.ts";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { outputOf } from "../support/clusters/site.ts";
import {
  caughtUp,
  kafkajsFor,
  kcat,
  OFTEN,
  recordsOf,
  startSite,
  until,
  writeTransactions,
} from "../support/clusters/standby.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

const classPath = await apacheKafkaClassPath(NEWEST_KAFKA);

const SETTINGS = {
  "offsets.topic.replication.factor": 1,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.replication.factor": 1,
  "transaction.state.log.min.isr": 1,
  "transaction.state.log.num.partitions": 1,
  "group.initial.rebalance.delay.ms": 0,
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS",
};

test.runIf(classPath !== undefined)("a planned move from a profile of Kafka 4 loses nothing", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const { bootstrap: source, server } = await startNewestKafka(classPath!, directory.path, SETTINGS);
  onTestFinished(async () => void (await server.stop("SIGKILL")));
  const standby = await startSite("--secure");
  const env = { XDG_CONFIG_HOME: directory.path };
  const atSource = (line: string, input = "") =>
    outputOf(run(ODRADEK, [...line.split(" "), "--bootstrap", source], { env, input, timeoutMs: JVM_MS_MAX }));
  const atStandby = (line: string) => outputOf(standby.odradek(line.split(" ")));

  await atSource("profile create old");
  await atSource("topics create orders --partitions 1 --config retention.ms=123456789");
  await atSource("topics create rejects --partitions 1");
  await atSource("topics create dropped --partitions 1");
  await atSource("users create alice", "flat-star-shaped");
  await atSource("acls add --principal alice --principal bob --operation Read --topic orders");
  await atSource("quotas set --user alice producer_byte_rate=1048576");
  await writeTransactions(source, "orders", "early");
  const follower = standby.follow(["--from-profile", "old", ...OFTEN], ["env", `XDG_CONFIG_HOME=${directory.path}`]);
  const lag = await caughtUp(standby, follower);
  expect(lag.notices.join("\n")).toMatch(/lacks these users.*alice/);
  expect(lag.doubt).not.toBeNull();
  expect(await atStandby("topics list")).toContain("dropped");
  expect(await atStandby("acls list")).toContain("bob");

  await atSource("topics delete dropped");
  await atSource("acls remove --principal bob --operation Read --topic orders --yes");
  await writeTransactions(source, "orders", "late");
  await atSource("consume orders --group billing --from-beginning --max 1");
  const report = await outputOf(standby.standby("take-over"));
  expect(report).toMatch(/transactions: whole[^]*Nothing was lost/);
  expect(await follower.ended()).toBe(0);
  const end = await kcat(source, ["-Q", "-t", "orders:0:-1"]);
  // Uncompressed, this record would be smaller than a marker.
  await expect(kcat(source, ["-P", "-t", "orders"], "x\n")).rejects.toThrow("ended with 1");
  expect(await kcat(source, ["-Q", "-t", "orders:0:-1"])).toEqual(end);

  expect(await recordsOf(standby, "orders")).toEqual(await recordsOf(source, "orders"));
  expect(await atStandby("topics list")).not.toContain("dropped");
  expect(await atStandby("topics describe orders --json")).toContain("123456789");
  for (const line of ["acls list --topic orders --json", "quotas list --json"])
    expect(await atStandby(line)).toBe(await atSource(line));
  await writeTransactions(standby, "orders", "moved");
  const unread = await kcat(standby, ["-e", "-f", "%o %s\\n", "-G", "billing", "orders"]);
  expect(unread).toEqual(["4 early-2", "8 late-0", "12 late-2", "16 moved-0", "20 moved-2"]);

  // A topic that has had no transaction still needs room for the marker of one that was refused.
  const overlooked = kafkajsFor(source).producer({ transactionalId: "overlooked", createPartitioner: () => () => 0 });
  await overlooked.connect();
  onTestFinished(() => overlooked.disconnect());
  const transaction = await overlooked.transaction();
  await expect(transaction.send({ topic: "rejects", messages: [{ value: "x" }] })).rejects.toMatchObject({
    type: "MESSAGE_TOO_LARGE",
  });
  await transaction.abort();
  const hasMarker = async () => (await kcat(source, ["-Q", "-t", "rejects:0:-1"])).includes("rejects [0] offset 1");
  await until("the abort's marker is written", hasMarker, () => server.output);
  await outputOf(standby.standby("reopen"));
  await writeTransactions(source, "rejects", "overlooked");
  expect(await recordsOf(source, "rejects", "%s")).toEqual(["overlooked-0", "overlooked-2"]);
});
