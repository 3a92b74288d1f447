import { readFileSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { outputOf, type Site } from "../support/clusters/site.ts";
import { caughtUp, kcat, OFTEN, recordsOf, startSite, until } from "../support/clusters/standby.ts";
import { ClientProcess, LIBRARIES, type Library } from "../support/outages/client-process.ts";
import { CONFLUENT_KAFKA, Driver, javaClient, PARTITIONS } from "../support/transactions/driver.ts";

const classPath = await apacheKafkaClassPath(NEWEST_KAFKA);

const range = (from: number, count: number) => Array.from({ length: count }, (_, index) => from + index);
/** The last are more than those beyond the cut, so they would reach a consumer's position if offsets were used again. */
const [COPIED, BEYOND_CUT, MOVED, OF_OTHERS] = [range(0, 10), range(100, 10), range(200, 10), range(300, 30)];

/** An idempotent producer and a group's consumer on the topic with the library's name, and a transactional producer. */
async function startClients(library: Library, source: Site) {
  const file = source.path(`${library}.log`);
  writeFileSync(file, "");
  const program = await ClientProcess.start(library, file);
  const driver = new Driver(
    library === "java" ? javaClient(NEWEST_KAFKA, classPath!) : CONFLUENT_KAFKA,
    source.bootstrap,
  );
  const seen = { write: new Set<number>(), read: new Set<number>() };
  const settings = { "bootstrap.servers": source.bootstrap };
  const send = program.open(library, library, settings, (step, value) => seen[step].add(value));
  const log = () => `${readFileSync(file, "utf8")}\nwritten: ${[...seen.write].join()}\nread: ${[...seen.read].join()}`;
  return {
    library,
    driver,
    seen,
    stop: () => Promise.all([program.stop(), driver.kill()]),
    exchange: async (values: readonly number[]) => {
      for (const value of values) send(0, value);
      const isDone = () => values.every((value) => seen.write.has(value) && seen.read.has(value));
      await until(`${library} writes and reads from ${values[0]} on`, isDone, log);
    },
    beginWith: async (value: string) => {
      await driver.call("begin", "writer");
      await driver.call("send", "writer", `${library}-transactions`, value);
    },
  };
}

test.runIf(classPath !== undefined).for(["disaster", "planned move"])(
  "running clients miss nothing when the standby takes the source's address after a %s",
  async (kind) => {
    const topics = LIBRARIES.flatMap((name) => [
      "--topic",
      `${name}:1`,
      "--topic",
      `${name}-transactions:${PARTITIONS}`,
    ]);
    const [source, standby] = await Promise.all([startSite(...topics), startSite()]);
    // The clients then remember higher leader epochs than a new cluster has.
    for (let restarts = 0; restarts < 2; restarts++) {
      await source.stopNode();
      await source.startNode();
    }
    const all = await Promise.all(LIBRARIES.map((library) => startClients(library, source)));
    const each = async (work: (clients: (typeof all)[number]) => Promise<unknown>) =>
      void (await Promise.all(all.map(work)));
    onTestFinished(() => each(({ stop }) => stop()));
    const follower = standby.follow([...source.asSource, ...OFTEN]);
    await each(async ({ library, driver, exchange, beginWith }) => {
      await exchange(COPIED);
      await driver.call("init", "writer", library);
      await beginWith("copied");
      await driver.call("commit", "writer");
    });
    await caughtUp(standby, follower);
    await follower.stop();
    await each(({ exchange }) => exchange(BEYOND_CUT));

    const isDisaster = kind === "disaster";
    if (isDisaster) {
      await each(({ beginWith }) => beginWith("lost"));
      await source.kill();
    }
    expect(await outputOf(standby.standby("take-over"))).toContain(isDisaster ? "has skipped" : "Nothing was lost");
    await source.kill();
    await each(({ library }) =>
      kcat(standby, ["-P", "-X", "enable.idempotence=true", "-t", library], OF_OTHERS.join("\n")),
    );
    await standby.takeAddressOf(source);

    await each(async ({ library, driver, seen, exchange, beginWith }) => {
      await exchange(MOVED);
      expect([...seen.read], `what ${library} has read`).toEqual([COPIED, BEYOND_CUT, OF_OTHERS, MOVED].flat());
      const stored = (await recordsOf(standby, library, "%s")).map(Number);
      expect(stored).toEqual([COPIED, isDisaster ? [] : BEYOND_CUT, OF_OTHERS, MOVED].flat());

      const continuing = isDisaster ? driver.call("commit", "writer") : beginWith("refused");
      await expect(continuing).rejects.toThrow(/: error /);
      await driver.call("init", "writer", library);
      await beginWith("moved");
      await driver.call("commit", "writer");
      const partitions = await driver.read(`${library}-transactions`, 2 * PARTITIONS);
      expect(partitions).toEqual(range(0, PARTITIONS).map(() => ["copied", "moved"]));
    });
  },
);
