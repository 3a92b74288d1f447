import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { JVM } from "../support/client-matrix/drivers/java.ts";
import { outputOf, type Site } from "../support/clusters/site.ts";
import { caughtUp, kafkajsFor, OFTEN, recordsOf, startSite, until } from "../support/clusters/standby.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";
import { streamsClassPath } from "../support/transactions/driver.ts";

const SOURCE = join(import.meta.dirname, "../support/transactions/WordCount.java");
const WORDS = ["spool", "thread", "star", "rod", "stairs"];
const PASSWORD = "flat-star-shaped";
const [INPUT, OUTPUT] = ["words-in", "words-out"];

const classPath = await streamsClassPath("4.3.1");

/** Runs WordCount.java as a user that was created only at the first site, and feeds it. */
async function startJob(site: Site, stateDirectory: string) {
  const job = site.spawn([
    JAVA,
    ...jvm(classPath!, SOURCE, [...JVM, "-Xmx256m", `-Djava.io.tmpdir=${site.path(".")}`]),
    INPUT,
    OUTPUT,
    "application.id=words",
    `bootstrap.servers=${site.bootstrap}`,
    `state.dir=${stateDirectory}`,
    "processing.guarantee=exactly_once_v2",
    "statestore.cache.max.bytes=0",
    "repartition.purge.interval.ms=1000",
    "security.protocol=SASL_SSL",
    "sasl.mechanism=SCRAM-SHA-512",
    `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="job" password="${PASSWORD}";`,
    "ssl.truststore.type=PEM",
    `ssl.truststore.location=${site.ready.clientFiles!.ca}`,
  ]);
  let sent = 0;
  const producer = kafkajsFor(site).producer({ createPartitioner: () => () => sent % 2 });
  await producer.connect();
  const log = () => job.output.replaceAll(/^counted .*\n/gm, "");
  /** Writes lines until `work` has ended. */
  const feedDuring = async <T>(work: Promise<T>): Promise<T> => {
    const ended = Promise.allSettled([work]);
    do {
      const value = WORDS.filter((_, index) => sent % (index + 1) === 0).join();
      await producer.send({ topic: INPUT, messages: [{ value }] });
      sent++;
    } while ((await Promise.race([ended, sleep(50)])) === undefined);
    return work;
  };
  const counted = () => job.output.split("counted ").length;
  return {
    log,
    feedDuring,
    sent: () => sent,
    progress: () => {
      const target = counted() + 100;
      return feedDuring(until("the job counts words", () => counted() >= target, log));
    },
    stop: () => Promise.all([producer.disconnect(), job.stop()]),
  };
}

test.runIf(classPath !== undefined)(
  "an exactly-once Streams job moves to a secured standby after a disaster, and back as planned",
  { timeout: 600_000 },
  async () => {
    const state = temporaryDirectory();
    onTestFinished(() => state.remove());
    const [first, second, rebuilt] = await Promise.all([
      startSite("--secure", "--topic", `${INPUT}:2`, "--topic", `${OUTPUT}:2`),
      startSite("--secure"),
      startSite("--secure"),
    ]);
    const rights = "--principal job --operation All --prefix --topic words --group words --transactional-id words";
    await outputOf(first.odradek(["users", "create", "job"], PASSWORD));
    await outputOf(first.odradek(["acls", "add", ...rights.split(" ")]));
    for (const topic of [INPUT, OUTPUT])
      await outputOf(first.odradek(["topics", "alter", topic, "--set", "odradek.protected=true"]));

    const follower = second.follow([...first.asSource, ...OFTEN]);
    const atFirst = await startJob(first, state.path);
    await atFirst.progress();
    await atFirst.progress();
    const safeLines = atFirst.sent();
    const hasWholeCut = async () => (await caughtUp(second, follower)).doubt === null;
    await atFirst.feedDuring(until("the standby has a whole cut", hasWholeCut, () => follower.output));
    await first.kill();
    await atFirst.stop();
    expect(await outputOf(second.standby("take-over"))).toMatch(/transactions: whole[^]*has skipped/);
    const survivingLines = (await recordsOf(second, INPUT)).length;
    expect(survivingLines).toBeGreaterThanOrEqual(safeLines);
    expect(await recordsOf(second, OUTPUT)).not.toEqual([]);

    rmSync(join(state.path, "words"), { recursive: true });
    const followerBack = rebuilt.follow([...second.asSource, ...OFTEN]);
    const atSecond = await startJob(second, state.path);
    await atSecond.progress();
    await atSecond.feedDuring(caughtUp(rebuilt, followerBack));
    await atSecond.stop();
    expect(await outputOf(rebuilt.standby("take-over", ...second.asSource))).toContain("Nothing was lost");
    expect([await follower.ended(), await followerBack.ended()]).toEqual([0, 0]);
    for (const topic of [INPUT, OUTPUT])
      expect((await recordsOf(rebuilt, topic)).toSorted()).toEqual((await recordsOf(second, topic)).toSorted());
    expect((await rebuilt.odradek(["topics", "delete", OUTPUT])).stderr).toContain("is protected");
    await second.kill();

    // After a planned move, the job keeps its local state.
    const atRebuilt = await startJob(rebuilt, state.path);
    await atRebuilt.progress();
    const lines = await recordsOf(rebuilt, INPUT, "%s");
    expect(lines).toHaveLength(survivingLines + atSecond.sent() + atRebuilt.sent());
    const words = lines.flatMap((line) => line.split(","));
    const isComplete = async () => (await recordsOf(rebuilt, OUTPUT)).length >= words.length;
    await until("every word is counted", isComplete, atRebuilt.log);
    await atRebuilt.stop();
    const counts = await recordsOf(rebuilt, OUTPUT, "%s");
    for (const word of WORDS)
      expect(counts.filter((count) => count.startsWith(`${word}=`))).toEqual(
        words.filter((one) => one === word).map((_, index) => `${word}=${index + 1}`),
      );
  },
);
