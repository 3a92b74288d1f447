import { readFileSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { outputOf, type Site } from "../support/clusters/site.ts";
import { caughtUp, kafkajsFor, kcat, OFFSET_GAP, OFTEN, startSite, until } from "../support/clusters/standby.ts";
import { ClientProcess, LIBRARIES } from "../support/outages/client-process.ts";

const classPath = await apacheKafkaClassPath(NEWEST_KAFKA);

/** Each library has a consumer with assign(), and one in a group of the consumer protocol. */
async function startConsumers(source: Site) {
  const file = source.path("consumers.log");
  writeFileSync(file, "");
  const read: Record<string, number[]> = {};
  for (const library of LIBRARIES) {
    const program = await ClientProcess.start(library, file);
    onTestFinished(() => program.stop());
    const open = (name: string, group: string, settings = {}) => {
      const values: number[] = (read[name] = []);
      const all = { "bootstrap.servers": source.bootstrap, ...settings };
      program.open("t", group, all, (_, value) => values.push(value));
    };
    open(`${library} with assign()`, "-");
    open(`${library} in a group`, library, { "group.protocol": "consumer", "auto.commit.interval.ms": "200" });
  }
  const log = () => `${readFileSync(file, "utf8")}\n${JSON.stringify(read)}`;
  const haveRead = (value: number) =>
    until(`all have read ${value}`, () => Object.values(read).every((values) => values.includes(value)), log);
  return { read, log, haveRead };
}

async function restart(site: Site, times: number): Promise<void> {
  for (let done = 0; done < times; done++) {
    await site.stopNode();
    await site.startNode();
  }
}

async function haveCommitted(site: Site, offset: number, log: () => string): Promise<void> {
  const admin = kafkajsFor(site).admin();
  await admin.connect();
  for (const groupId of LIBRARIES) {
    const committed = async () => (await admin.fetchOffsets({ groupId }))[0]?.partitions[0]?.offset;
    await until(`group ${groupId} commits ${offset}`, async () => (await committed()) === String(offset), log);
  }
  await admin.disconnect();
}

test.runIf(classPath !== undefined).for([
  { kind: "planned move", epochs: "below" },
  { kind: "planned move", epochs: "above" },
  { kind: "disaster", epochs: "below" },
  { kind: "disaster", epochs: "above" },
])("running consumers do not go back in a $kind, with the source's epochs $epochs the standby's", async (one) => {
  const [source, standby] = await Promise.all([startSite("--topic", "t:1"), startSite()]);
  const write = (site: Site, value: number) => kcat(site, ["-P", "-t", "t"], `${value}\n`);
  await restart(source, one.epochs === "above" ? 3 : 0);
  const { read, log, haveRead } = await startConsumers(source);
  const follower = standby.follow([...source.asSource, ...OFTEN]);
  await write(source, 1);
  await caughtUp(standby, follower);
  await restart(standby, 1);
  await write(source, 2);
  await haveCommitted(source, 2, log);
  await caughtUp(standby, follower);
  await follower.stop();
  await write(source, 3);
  await haveRead(3);
  await haveCommitted(source, 3, log);

  if (one.kind === "disaster") await source.kill();
  await outputOf(standby.standby("take-over"));
  await source.kill();
  await write(standby, 4);
  await standby.takeAddressOf(source);
  // Only a member that has rejoined can commit. It may have fetched the new record once before that.
  await haveCommitted(source, one.kind === "disaster" ? OFFSET_GAP + 3 : 4, log);
  await write(source, 5);
  await haveRead(5);
  for (const [name, values] of Object.entries(read))
    expect(`${name}: ${values.join()}`).toMatch(name.endsWith("group") ? /: 1,2,3,4,(4,)?5$/ : /: 1,2,3,4,5$/);
});
