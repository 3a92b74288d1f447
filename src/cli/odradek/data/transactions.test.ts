import { expect, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { PrintedToolIo } from "../../../../test/support/commands/tool-io.ts";
import { TransactionCluster, type TestProducer } from "../../../../test/support/simulated/transaction-cluster.ts";
import { adminOf } from "../../../admin/admin.ts";
import { abortTransaction, planAbort } from "../../../admin/transactions.ts";
import { buildBatch } from "../../../kafka/records/build.ts";
import { produceTo } from "../../../kafka/replication/produce.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { consoleConsumer } from "../../kafka/console-consumer.ts";
import { kafkaTransactions } from "../../kafka/transactions.ts";
import { consumeCommand } from "./consume.ts";
import { produceCommand, type ProduceOptions } from "./produce.ts";
import { abortCommand, describeCommand, findHangingCommand, listCommand } from "./transactions.ts";

const OPTIONS = { bootstrap: "kafka1:9092", dir: "none", timeout: 3000 };
const AT = { ...OPTIONS, topic: "t", partition: 0 };

async function setUp(count = 1, settings: readonly string[] = []) {
  const cluster = await TransactionCluster.start(count, ["transaction.state.log.min.isr=1", ...settings]);
  for (const topic of ["t", "u"]) await cluster.createTopic(topic, [1]);
  const { world, clientNode } = cluster.brokers;
  const { host } = clientNode;
  const run = async (command: (io: AdminIo) => Promise<number>) => {
    const io = new PrintedIo(host);
    const code = await world.settle(command(io));
    return { code, out: io.stdout.replaceAll(/ +/g, " ").split("\n").slice(0, -1), err: io.stderr };
  };
  /** Appends without asking the coordinator, as a leader that runs Apache Kafka 2.7.1 does. */
  const writeUnverified = async (producer: Omit<TestProducer, "transactionalId">, baseSequence = 0) => {
    const record = { key: null, value: Buffer.from("late"), timestamp: Math.floor(host.clock.wallMs()) - 3_600_000 };
    const batch = buildBatch([record], { ...producer, baseSequence, transactional: true });
    const options = { acks: 1, timeoutMs: 1000, origin: "client" } as const;
    const { timers } = cluster.brokers.node(1).host;
    const produced = produceTo(cluster.leader("t"), batch, options, () => 1, timers);
    expect(await world.settle(Promise.resolve(produced))).toMatchObject({ error: 0 });
  };
  return { cluster, world, host, run, writeUnverified };
}

test("shows who holds back the last stable offset, and aborts through the coordinator only with --yes", async () => {
  const { cluster, run } = await setUp();
  await cluster.init("idle");
  const producer = await cluster.init();
  for (const topic of ["u", "t"]) await cluster.write(producer, topic, 0, "open");
  const id = producer.producerId;
  expect((await run((io) => listCommand(OPTIONS, io))).out).toEqual([
    "TRANSACTIONAL-ID COORDINATOR PRODUCER-ID STATE",
    `idle 1 ${id - 1} Empty`,
    `x 1 ${id} Ongoing`,
  ]);
  expect((await run((io) => listCommand({ ...OPTIONS, open: true, json: true }, io))).out).toEqual([
    `[{"transactionalId":"x","coordinator":1,"producerId":${id},"state":"Ongoing"}]`,
  ]);
  expect(await run((io) => describeCommand(["x", "nobody"], OPTIONS, io))).toEqual({
    code: 1,
    out: [expect.any(String), expect.stringMatching(/^x 1 \d+ 0 Ongoing \d+ 600000 t-0,u-0$/)],
    err: "transactional ID nobody does not exist\nTo see the transactional IDs: odradek transactions list\n",
  });
  expect((await run((io) => describeCommand([], AT, io))).out[1]).toBe(`t 0 0 1 0 ${id} 0 x Ongoing`);
  expect(await run((io) => findHangingCommand(OPTIONS, io))).toMatchObject({ code: 0, out: [] });

  expect(await run((io) => abortCommand("x", OPTIONS, io))).toEqual({
    code: 1,
    out: [expect.stringMatching(/^would fence/), "would have its coordinator abort its transaction in t-0, u-0"],
    err: expect.stringContaining("--yes"),
  });
  expect((await run((io) => abortCommand("x", { ...OPTIONS, yes: true, dryRun: true }, io))).code).toBe(0);
  expect(cluster.state()).toBe("Ongoing");
  expect((await run((io) => abortCommand(undefined, { ...AT, startOffset: 0, yes: true }, io))).code).toBe(0);
  expect(await cluster.end(producer, true)).toBe("PRODUCER_FENCED");
  for (const topic of ["t", "u"]) {
    expect((await run((io) => describeCommand([], { ...OPTIONS, topic }, io))).out[1]).toBe(`${topic} 0 2 2 - - - - -`);
    expect(await cluster.read(topic)).toEqual([]);
  }
  for (const [target, options, problem] of [
    ["x", OPTIONS, "has no open transaction"],
    ["nobody", OPTIONS, "does not exist"],
    ["x", AT, "give either"],
    [undefined, AT, "give either"],
    [undefined, { ...AT, startOffset: 0 }, "no open transaction starts at offset 0 of t-0"],
    [undefined, { ...AT, partition: 1, startOffset: 0 }, "partition 1 of topic t does not exist"],
  ] as const)
    await expect(run((io) => abortCommand(target, { ...options, yes: true }, io))).rejects.toThrow(problem);
});

test("finds and aborts hanging transactions, and fences a producer that could still write", async () => {
  const { cluster, run, writeUnverified } = await setUp();
  const [late, good] = [await cluster.init(), await cluster.init("good")];
  await writeUnverified(late);
  await writeUnverified({ producerId: 777, producerEpoch: 3 });
  await cluster.write(good, "t", 0, "committed");
  await cluster.end(good, true);
  expect(await cluster.read("t")).toEqual([]);
  expect(await run((io) => findHangingCommand(OPTIONS, io))).toMatchObject({
    code: 1,
    out: [expect.any(String), `t 0 0 ${late.producerId} 0 x Hanging`, "t 0 1 777 3 - Hanging"],
  });
  const script = (line: string) => run((io) => kafkaTransactions(`--bootstrap kafka1:9092 ${line}`.split(" "), io));
  expect((await script("find-hanging --broker-id 1")).out[2]).toMatch(/^t \t0 \t777 \t3 \t-1 \t1 \t\d+\t60 \t$/);
  expect((await script("find-hanging --topic t --max-transaction-timeout 61")).out.length).toBe(1);
  for (const line of ["find-hanging", "desc", "abort --topic t --partition 0 --producer-id 777"])
    expect(await script(line)).toMatchObject({ code: 1, out: [], err: expect.stringContaining("--help") });

  const abort = async (startOffset: number) =>
    (await run((io) => abortCommand(undefined, { ...AT, startOffset, yes: true }, io))).out.map((line) =>
      line.slice(0, 10),
    );
  expect(await abort(1)).toEqual(["will write", "aborted th"]);
  expect(await abort(0)).toEqual(["will fence", "will write", "aborted th"]);
  expect(await cluster.add(late, ["t"])).toBe("PRODUCER_FENCED");
  expect(await cluster.read("t")).toEqual(["committed"]);
  expect((await run((io) => findHangingCommand({ ...OPTIONS, json: true }, io))).out).toEqual(["[]"]);
});

test("a plan does not abort the producer's next transaction", async () => {
  const { cluster, world } = await setUp();
  const producer = await cluster.init();
  await cluster.write(producer, "t", 0, "first");
  const admin = adminOf(cluster.brokers.client(), 1000);
  const plan = await world.settle(planAbort(admin, { transactionalId: "x" }));
  await cluster.end(producer, true);
  await cluster.write(producer, "t", 1, "second");
  await expect(world.settle(abortTransaction(admin, plan))).rejects.toThrow("nothing was done");
  expect(await cluster.end(producer, true)).toBe("NONE");
});

test("a transaction whose coordinator is offline is not taken for a hanging one", async () => {
  const { cluster, run } = await setUp(2, ["transaction.state.log.replication.factor=1"]);
  const coordinator = cluster.leaderId("__transaction_state");
  const other = 3 - coordinator;
  await cluster.createTopic("v", [other]);
  await cluster.write(await cluster.init(), "v", 0, "open");
  await cluster.brokers.stop(coordinator);
  const options = { ...AT, bootstrap: `kafka${other}:9092`, topic: "v", startOffset: 0, yes: true };
  await expect(run((io) => abortCommand(undefined, options, io))).rejects.toThrow("has no working leader");
  expect(cluster.leader("v").log.endOffset).toBe(1);
});

test("produce commits all of its input or none, and consumers honour the isolation level", async () => {
  const { cluster, world, host } = await setUp();
  const produce = async (input: (io: PrintedToolIo) => AsyncGenerator<string>, more: Partial<ProduceOptions> = {}) => {
    const io = new PrintedToolIo(host);
    const chunks = (async function* () {
      for await (const text of input(io)) yield Buffer.from(text);
    })();
    const options = { ...OPTIONS, compression: "none", acks: "all", transactionalId: "x", sync: true, ...more };
    const code = await world.settle(produceCommand("t", options, Object.assign(io, { input: chunks })));
    await cluster.until(() => !cluster.state().startsWith("Prepare"));
    return [code, cluster.state(), io.stderr];
  };
  const lines = (text: string) =>
    async function* () {
      yield text;
    };
  const aborted = expect.stringMatching(/aborted the transaction: nothing was committed\n$/);
  expect(await produce(lines("a\nb"), { sync: false })).toEqual([0, "CompleteCommit", ""]);
  expect(await produce(lines(""))).toEqual([0, "Empty", ""]);
  expect(await produce(lines("k=c\nno key\n"), { keySeparator: "=" })).toEqual([1, "CompleteAbort", aborted]);
  const interrupted = async function* (io: PrintedToolIo) {
    yield "d\n";
    // The signal follows the end of the input, as in a pipe.
    host.timers.after(1, () => io.controller.abort("SIGTERM"));
  };
  expect(await produce(interrupted)).toEqual([143, "CompleteAbort", aborted]);
  const tooLarge = async function* () {
    yield "e\n";
    await new Promise<void>((resolve) => host.timers.after(500, resolve));
    yield `${"x".repeat(1_100_000)}\n`;
    await new Promise(() => undefined);
  };
  expect(await produce(tooLarge, { sync: false })).toEqual([1, "CompleteAbort", aborted]);
  const unreadable = async function* () {
    yield "f\n";
    throw new Error("EIO");
  };
  await expect(produce(unreadable)).rejects.toThrow("EIO");
  const slow = async function* () {
    yield "g\n";
    await new Promise<void>((resolve) => host.timers.after(3000, resolve));
  };
  expect(await produce(slow, { transactionTimeout: 1000 })).toEqual([
    1,
    "CompleteAbort",
    expect.stringContaining("timed out"),
  ]);
  await expect(produce(lines("h"), { acks: "1" })).rejects.toThrow("requires --acks all");
  await cluster.write(await cluster.init("other"), "t", 0, "open");

  const printed = async (command: (io: PrintedToolIo) => Promise<number>) => {
    const io = new PrintedToolIo(host);
    await world.settle(command(io));
    return io.stdout.replaceAll("\n", "");
  };
  const consuming = { ...OPTIONS, fromBeginning: true, print: ["value"], separator: "" } as const;
  const script = (more: string) => (io: PrintedToolIo) =>
    consoleConsumer(
      `--bootstrap-server kafka1:9092 --topic t --from-beginning --timeout-ms 2000 ${more}`.split(" "),
      io,
    );
  expect(await printed((io) => consumeCommand(["t"], consuming, io))).toBe("ab");
  expect(await printed((io) => consumeCommand(["t"], { ...consuming, isolation: "read_uncommitted" }, io))).toMatch(
    /^ab(\[aborted\] [c-g]){5}\[undecided\] open$/,
  );
  expect(await printed(script("--isolation-level read_committed"))).toBe("ab");
  expect(await printed(script("--consumer-property isolation.level=read_committed"))).toBe("ab");
  expect(await printed(script("--isolation-level read_uncommitted"))).toBe("abcdefgopen");
});
