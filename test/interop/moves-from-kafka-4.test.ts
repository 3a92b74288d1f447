import { setTimeout as sleep } from "node:timers/promises";
import type { Kafka } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JVM_MS_MAX, NEWEST_KAFKA, startNewestKafka } from "../support/apache/newest-kafka.ts";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { outputOf } from "../support/clusters/site.ts";
import { caughtUp, kafkajsFor, OFTEN, recordsOf, startSite, until } from "../support/clusters/standby.ts";
import { freePort, run, temporaryDirectory } from "../support/harness/processes.ts";
import { registryApi } from "../support/registry/http.ts";

const classPath = await apacheKafkaClassPath(NEWEST_KAFKA);

const SETTINGS = {
  "offsets.topic.replication.factor": 1,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.replication.factor": 1,
  "transaction.state.log.min.isr": 1,
  "transaction.state.log.num.partitions": 1,
  "group.initial.rebalance.delay.ms": 0,
};
const PAUSE_MS = 10;

/** Writes numbered records in transactions, and reads them in a group. It keeps its counts when it changes clusters. */
class Application {
  readonly topic: string;
  readonly read: number[] = [];
  readonly errors: string[] = [];
  written = 0;
  #stop = (): Promise<void> => Promise.resolve();

  constructor(topic: string) {
    this.topic = topic;
    onTestFinished(() => this.#stop());
  }

  async start(kafka: Kafka): Promise<void> {
    const { topic } = this;
    const producer = kafka.producer({ transactionalId: topic, createPartitioner: () => () => 0 });
    const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
    consumer.on(consumer.events.CRASH, ({ payload }) => this.errors.push(String(payload.error)));
    await Promise.all([producer.connect(), consumer.connect()]);
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({ eachMessage: async ({ message }) => void this.read.push(Number(message.value)) });
    const stopping = new AbortController();
    const write = async () => {
      for (; !stopping.signal.aborted; await sleep(PAUSE_MS)) {
        const transaction = await producer.transaction();
        await transaction.send({ topic, messages: [{ value: String(this.written) }] });
        await transaction.commit();
        this.written++;
      }
    };
    const writing = write().catch((error: unknown) => void this.errors.push(String(error)));
    this.#stop = async () => {
      stopping.abort();
      // The consumer stops first, so that the group leaves records unread.
      await Promise.all([consumer.disconnect(), writing]);
      await producer.disconnect();
    };
    await this.progress();
  }

  async progress(): Promise<void> {
    const count = this.written + 20;
    await until(
      `${this.topic} reads on`,
      () => this.read.length >= count,
      () => this.errors.join("\n"),
    );
  }

  stop(): Promise<void> {
    return this.#stop();
  }
}

test.runIf(classPath !== undefined)("two teams move from Kafka 4 under load, and a third sees no error", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const [{ bootstrap: source, server }, target] = await Promise.all([
    startNewestKafka(classPath!, directory.path, SETTINGS),
    startSite(),
  ]);
  onTestFinished(async () => void (await server.stop("SIGKILL")));
  const teams = ["shop", "pay"].map((team) => ({ team, application: new Application(`${team}.events`) }));
  const third = new Application("third");
  const startAt = async (bootstrap: string, application: Application) => {
    const { topic } = application;
    // The commit waits until the new cluster's coordinator has loaded, which KafkaJS would report as an error.
    for (const line of [
      `topics create ${topic} --partitions 1`,
      `groups reset ${topic} --topic ${topic} --to-earliest --execute`,
    ])
      await outputOf(run(ODRADEK, [...line.split(" "), "--bootstrap", bootstrap], { timeoutMs: JVM_MS_MAX }));
    await application.start(kafkajsFor(bootstrap));
  };
  await Promise.all([
    ...teams.map(({ application }) => startAt(source, application)),
    startAt(target.bootstrap, third),
  ]);

  for (const { team, application } of teams) {
    const move = target.moveThrough(team);
    const follower = move.follow(["--topic", `${team}\\..*`, "--from-bootstrap", source, ...OFTEN]);
    await caughtUp(move, follower);
    await application.progress();
    await outputOf(move.standby("take-over", "--dry-run"));
    await application.stop();
    expect(await outputOf(move.standby("take-over"))).toMatch(/transactions: whole[^]*Nothing was lost/);
    expect(await follower.ended()).toBe(0);
    expect(await recordsOf(target, application.topic)).toEqual(await recordsOf(source, application.topic));
    await application.start(kafkajsFor(target));
    await third.progress();
  }

  for (const application of [...teams.map((one) => one.application), third]) {
    await application.progress();
    await application.stop();
    expect(application.errors.map((error) => `${application.topic}: ${error}`)).toEqual([]);
    expect(application.read).toEqual(application.read.map((_, index) => index));
    expect(await recordsOf(target, application.topic)).toHaveLength(application.written);
  }
});

test("the plan's commands import the schemas of a move with their ids and references", async () => {
  const start = async () => {
    const site = await startSite("--registry", "--registry-port", String(await freePort()));
    return { site, url: site.ready.registry!, api: registryApi(site.ready.registry!) };
  };
  const [source, target] = [await start(), await start()];
  const record = (name: string, type: string) =>
    JSON.stringify({ type: "record", name, fields: [{ name: "f", type }] });
  for (const { api } of [source, target]) await api("POST /subjects/common/versions", { schema: '"int"' });
  await source.api("POST /subjects/price/versions", { schema: record("Price", "int") });
  const references = [{ name: "Price", subject: "price", version: 1 }];
  await source.api("POST /subjects/orders-value/versions", { schema: record("Order", "Price"), references });
  await outputOf(source.site.odradek(["topics", "create", "orders", "--partitions", "1"]));
  await outputOf(source.site.odradek(["produce", "orders"], "\0\0\0\0\u0003\u0002\n"));

  const move = target.site.moveThrough("orders");
  await caughtUp(move, move.follow(["--topic", "orders", ...source.site.asSource, ...OFTEN]));
  const commands = (await outputOf(move.standby("take-over", "--dry-run"))).match(/^ +curl .*/gm) ?? [];
  await outputOf(run("sh", ["-ec", commands.join("\n")], { env: { FROM: source.url, TO: target.url } }));
  for (const id of [2, 3])
    expect((await target.api(`GET /schemas/ids/${id}`)).body).toEqual(
      (await source.api(`GET /schemas/ids/${id}`)).body,
    );
  expect(await outputOf(move.standby("take-over"))).not.toContain("curl");
  expect((await target.api("POST /subjects/new/versions", { schema: '"long"' })).body).toMatchObject({ id: 4 });
});
