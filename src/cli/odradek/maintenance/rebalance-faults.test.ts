// @tier release
import { expect, test } from "vitest";
import { IS_FULL } from "../../../../test/support/harness/iterations.ts";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { movingCluster } from "../../../../test/support/simulated/moving-cluster.ts";
import { PrintedToolIo } from "../../../../test/support/commands/tool-io.ts";
import { consoleConsumer } from "../../kafka/console-consumer.ts";
import { consoleProducer } from "../../kafka/console-producer.ts";
import { doctor } from "../health/doctor.ts";

test("fills and drains a fourth broker through the controller's death, and loses no record", async () => {
  const settings = ["replica.fetch.max.bytes=2000", "offsets.topic.replication.factor=3", "min.insync.replicas=2"];
  const cluster = await movingCluster(4, settings, 3);
  const { brokers, world, admin, bootstrap, begin, odradek, partitions, untilMoving } = cluster;
  await cluster.create("ballast", "1:2:3,2:3:1,3:1:2,1:3:2", 400);
  await cluster.create("t", "1:2:3,2:3:1,3:1:2,1:3:2");

  const { host } = brokers.clientNode;
  const sent: string[] = [];
  const stop = new AbortController();
  async function* lines(): AsyncGenerator<Buffer> {
    while (!stop.signal.aborted) {
      sent.push(`r${sent.length}`);
      yield Buffer.from(`${sent.at(-1)}\n`);
      await admin.client.pause(200);
    }
  }
  const [writer, reader] = [Object.assign(new PrintedToolIo(host), { input: lines() }), new PrintedToolIo(host)];
  const target = `--bootstrap-server ${bootstrap} --topic t`;
  const producing = consoleProducer(
    `${target} --sync --request-required-acks -1 --message-send-max-retries 1000`.split(" "),
    writer,
  );
  const consuming = consoleConsumer(`${target} --group g --from-beginning`.split(" "), reader);
  await world.run({ until: () => reader.stdout !== "", withinMs: 30_000 });
  await brokers.start(4);

  for (const [line, counts] of [
    ["rebalance", [8, 8, 8, 9]],
    ["rebalance --drain 4", [0, 11, 11, 11]],
  ] as const) {
    const { ended } = begin(`${line} --execute --throttle 8K`);
    await untilMoving();
    const { controllerId } = await world.settle(admin.cluster.cluster());
    brokers.kill(controllerId);
    await world.run({ forMs: 8000 });
    expect(await cluster.moving()).not.toEqual([]);
    await brokers.start(controllerId);
    expect(await world.settle(ended)).toMatchObject({ code: 0, stderr: "" });
    const after = await partitions();
    const held = brokers.ids.map((id) => after.filter(({ replicas }) => replicas.includes(id)).length);
    expect(held.toSorted((a, b) => a - b)).toEqual(counts);
    // The restarted broker may rejoin an ISR only after the command's election.
    expect(after.filter(({ leader, replicas: [first] }) => first !== controllerId && leader !== first)).toEqual([]);
    expect((await odradek(line)).stdout).toContain("Nothing to move.");
    expect(await cluster.throttles()).toEqual([]);
  }

  await brokers.stop(4);
  stop.abort();
  // With --sync, exit code 0 means that every record was acknowledged.
  expect({ code: await world.settle(producing), stderr: writer.stderr }).toMatchObject({ code: 0 });
  const received = (): Set<string> => new Set(reader.stdout.trimEnd().split("\n"));
  for (let waits = 0; waits < 60 && received().size < sent.length; waits++) await world.run({ forMs: 1000 });
  expect(received()).toEqual(new Set(sent));
  reader.controller.abort("SIGINT");
  await world.settle(consuming);
  const again = new PrintedToolIo(host);
  await world.settle(consoleConsumer(`${target} --from-beginning --timeout-ms 5000`.split(" "), again));
  expect(new Set(again.stdout.trimEnd().split("\n"))).toEqual(new Set(sent));
});

test.runIf(IS_FULL)("moves more partitions than one batch holds, and leaves a list of `*` as it is", async () => {
  const { odradek, create, partitions, throttles } = await movingCluster(3);
  await create("t", Array(510).fill("1").join(","));
  await odradek("topics alter t --set follower.replication.throttled.replicas=*");
  expect(await odradek("topics alter t --replication-factor 3")).toMatchObject({ code: 0, stderr: "" });
  expect((await partitions()).filter(({ isr, leader, replicas }) => isr.length < 3 || leader !== replicas[0])).toEqual(
    [],
  );
  expect(await throttles()).toEqual(["t follower.replicas=*"]);
});

test("removes the rate of a broker that was down once it is back", async () => {
  const { brokers, world, create, begin, odradek, operator, untilMoving, throttles } = await movingCluster(2, [
    "replica.fetch.max.bytes=2000",
  ]);
  await create("t", "1", 100);
  const { io } = begin("rebalance --drain 1 --execute --throttle 1K");
  await untilMoving();
  brokers.kill(2);
  await world.run({ until: () => io.stdout.includes("waiting for broker 2, which is down"), withinMs: 60_000 });
  operator.kill();
  expect((await odradek("rebalance --cancel")).stderr).toMatch(/^The throttle rate stays on broker 2/);
  await brokers.start(2);
  await world.run({ forMs: 1000 });
  expect(await odradek("rebalance --cancel")).toEqual({ code: 0, stdout: "No move is in progress.\n", stderr: "" });
  expect(await throttles()).toEqual([]);
});

test("a drain includes a topic that is created while it runs", async () => {
  const { world, create, begin, untilMoving, partitions } = await movingCluster(2, ["replica.fetch.max.bytes=2000"]);
  await create("t", "1", 100);
  const { ended } = begin("rebalance --drain 1 --execute --throttle 4K");
  await untilMoving();
  await create("late", "1");
  expect((await world.settle(ended)).stdout).toContain("Also moving 1 new partition.");
  expect((await partitions()).map(({ replicas }) => replicas)).toEqual([[2], [2]]);
});

test("the command that the doctor advises gives a topic with one replica more", async () => {
  const { world, create, odradek, operator } = await movingCluster(3);
  await create("single", "1", 2);
  const advice = async () => {
    const io = new PrintedIo(operator.host);
    await world.settle(doctor({ bootstrap: "kafka1:9092", dir: "/nowhere", timeout: 2000, json: true }, io));
    const { findings } = JSON.parse(io.stdout) as { findings: { code: string; commands: string[] }[] };
    return findings.find(({ code }) => code === "single-replica-topics")?.commands;
  };
  expect(await advice()).toEqual(["odradek topics alter single --replication-factor 3"]);
  expect(await odradek("topics alter single --replication-factor 3")).toMatchObject({ code: 0 });
  expect(await advice()).toBeUndefined();
});
