// @tier release
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { JVM } from "../support/client-matrix/drivers/java.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { startCluster } from "../support/clusters/odradek-cluster.ts";
import { eventually, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { Driver, javaClient, PARTITIONS, streamsClassPath } from "../support/transactions/driver.ts";
import {
  createInternalTopics,
  INTERNAL_TOPICS,
  settled,
  TRANSACTION_SETTINGS,
} from "../support/transactions/scenarios.ts";

const SOURCE = join(import.meta.dirname, "../support/transactions/WordCount.java");
const INPUT = "lines";
const WORDS = ["spool", "thread", "star", "rod", "stairs", "attic", "hall"];

const STORE = "KSTREAM-AGGREGATE-STATE-STORE-0000000003";

/** The changelogs and the internal topics are compacted throughout the test. */
const SETTINGS = {
  ...TRANSACTION_SETTINGS,
  "log.roll.ms": 2000,
  "log.cleaner.backoff.ms": 500,
  "log.cleaner.min.cleanable.ratio": 0.01,
};

/** A JVM compiles the program, waits for its predecessor's session to expire and restores its state. */
const PROGRESS_MS_MAX = 90_000;

const reference = (await streamsClassPath("2.7.1")) ?? "";
const newest = (await streamsClassPath("4.3.1")) ?? "";

/** Without a cache every count is written, so each word's output must be exactly 1, 2, 3 and so on. */
const RELEASES = [
  {
    name: "counts-2.7.1",
    classPath: reference,
    settings: ["processing.guarantee=exactly_once", "cache.max.bytes.buffering=0"],
  },
  {
    name: "counts-4.3.1",
    classPath: newest,
    settings: ["processing.guarantee=exactly_once_v2", "statestore.cache.max.bytes=0"],
  },
];

/** WordCount.java on one release. Its name is its application id and its output topic. */
class WordCount {
  readonly name: string;
  readonly #args: readonly string[];
  #process: ServerProcess | undefined;
  #counted = 0;
  #log = "";

  constructor({ name, classPath, settings }: (typeof RELEASES)[number], bootstrap: string, directory: string) {
    this.name = name;
    this.#args = [
      // RocksDB unpacks its library into the temporary directory, and a killed JVM leaves it there.
      ...jvm(classPath, SOURCE, [...JVM, "-Xmx256m", `-Djava.io.tmpdir=${directory}`]),
      INPUT,
      name,
      `application.id=${name}`,
      `bootstrap.servers=${bootstrap}`,
      `state.dir=${join(directory, name)}`,
      "replication.factor=3",
      "session.timeout.ms=6000",
      "heartbeat.interval.ms=500",
      ...settings,
    ];
  }

  start(): void {
    this.#process = new ServerProcess(JAVA, this.#args, {
      onLine: (line) => {
        if (line.startsWith("counted ")) this.#counted++;
        else this.#log += `${line}\n`;
      },
    });
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    await this.#process?.stop(signal);
  }

  /** Waits until it has counted some more words. */
  async progress(): Promise<void> {
    const target = this.#counted + 200;
    await eventually(`${this.name} counts words`, () => this.#counted >= target, PROGRESS_MS_MAX).catch(
      (error: unknown) => {
        throw new Error(`${String(error)}\n${this.#log.slice(-8000)}`);
      },
    );
  }
}

/** Writes lines until `signal` aborts, and returns how often each word was committed. Every fifth line is aborted. */
async function writeLines(driver: Driver, signal: AbortSignal): Promise<Map<string, number>> {
  const totals = new Map<string, number>();
  for (let line = 0; !signal.aborted; line++) {
    const words = WORDS.filter((_, index) => line % (index + 1) === 0);
    const outcome = line % 5 === 4 ? "abort" : "commit";
    await driver.call("begin", "writer");
    await driver.call("send", "writer", INPUT, words.join(","));
    await driver.call(outcome, "writer");
    if (outcome === "commit") for (const word of words) totals.set(word, (totals.get(word) ?? 0) + PARTITIONS);
    await sleep(20);
  }
  return totals;
}

test.runIf(reference !== "" && newest !== "")(
  "Kafka Streams counts words exactly once while each broker, and then the application, is killed",
  { timeout: 400_000 },
  async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => directory.remove());
    const cluster = await startCluster({ settings: SETTINGS });
    onTestFinished(() => cluster.close());
    const driver = new Driver(javaClient("4.3.1", newest), cluster.bootstrap);
    onTestFinished(() => driver.kill());
    const applications = RELEASES.map((release) => new WordCount(release, cluster.bootstrap, directory.path));
    const each = (work: (application: WordCount) => Promise<void>) => Promise.all(applications.map(work));
    onTestFinished(async () => void (await each((application) => application.stop("SIGKILL"))));

    await createInternalTopics(cluster);
    const topics = [INPUT, ...applications.map(({ name }) => name)];
    for (const topic of topics) await cluster.createTopic(topic, PARTITIONS);
    for (const application of applications) application.start();
    await driver.call("init", "writer", "writer");

    const writing = new AbortController();
    const injectFaults = async () => {
      await each((application) => application.progress());
      const stores = applications.flatMap(({ name }) =>
        ["changelog", "repartition"].map((kind) => `${name}-${STORE}-${kind}`),
      );
      for (const broker of cluster.brokers) {
        await broker.kill();
        await cluster.waitForDeregistration(broker.id);
        await each((application) => application.progress());
        await broker.start();
        await settled(cluster, [...INTERNAL_TOPICS, ...topics, ...stores]);
        await each((application) => application.progress());
      }
      const compacted = readFileSync(join(cluster.broker(1).logDir, "cleaner-offset-checkpoint"), "utf8");
      for (const topic of [...INTERNAL_TOPICS, ...applications.map(({ name }) => `${name}-${STORE}-changelog`)])
        expect(compacted).toContain(topic);
      // The new process discards its local state and restores it from the compacted changelog.
      await each(async (application) => {
        await application.stop("SIGKILL");
        application.start();
        await application.progress();
      });
      writing.abort();
    };
    const [totals] = await Promise.all([writeLines(driver, writing.signal), injectFaults()]);

    const expected = WORDS.map((word) =>
      Array.from({ length: totals.get(word) ?? 0 }, (_, index) => `${word}=${index + 1}`),
    );
    const total = expected.flat().length;
    for (const application of applications) {
      await driver.read(application.name, total);
      // A last record in each partition, after the application has stopped, shows that no further count follows.
      await application.stop("SIGTERM");
      await driver.call("begin", "writer");
      await driver.call("send", "writer", application.name, "end");
      await driver.call("commit", "writer");
      const partitions = await driver.read(application.name, total + PARTITIONS);
      const counts = WORDS.map((word) => partitions.flat().filter((value) => value.startsWith(`${word}=`)));
      expect(counts, `output of ${application.name}`).toEqual(expected);
      expect(partitions.map((values) => values.at(-1))).toEqual(["end", "end", "end"]);
    }
  },
);
