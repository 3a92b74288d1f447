// @tier gate
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { freePlace, odradek, up } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";

const FIRST_PORT = 21_000;

/**
 * fixtures/secure-75a75f0.tgz is a directory of `odradek up --secure` written by commit 75a75f0, with what that commit
 * printed about it. Never regenerate it. It has the user alice, her ACLs, and these topics:
 * - payments: transactions that are committed, aborted, open, open and committed, in this order
 * - latest: compacted
 * - damaged: offset 4 was corrupt on broker 1, which was stopped while it waited for broker 2's copy
 *
 * The writer's only change was the validity of certificates: from 2020, and 100 years for the authority. `up` renews
 * the others when they expire.
 */
test("opens a secure cluster of 75a75f0 with open transactions, compacted segments and an unfinished repair", async () => {
  const place = await freePlace();
  const [fixture, at] = [
    join(packageRoot, "test/fixtures/secure-75a75f0.tgz"),
    (path: string) => join(place.directory, path),
  ];
  onTestFinished(() => place.remove());
  const unpack = ["-xzf", fixture, "-C", place.directory, "--strip-components=1", "secure-75a75f0"];
  expect(await run("tar", unpack)).toMatchObject({ code: 0 });
  for (const path of [1, 2, 3].flatMap((node) =>
    ["server", "zookeeper"].map((name) => at(`node-${node}/config/${name}.properties`)),
  )) {
    const text = readFileSync(path, "utf8").replace(/\b210[01]\d\b/g, (port) =>
      String(place.kafkaPort + Number(port) - FIRST_PORT),
    );
    writeFileSync(path, text.replaceAll("@DIRECTORY@", place.directory));
  }
  const damage = at("node-1/logs/damaged-0/damage.json");
  expect(existsSync(damage)).toBe(true);

  const cluster = await up(place);
  onTestFinished(() => cluster.process.stop().then(() => undefined));
  const expected = async (name: string) => (await run("tar", ["-xzOf", fixture, `expected/${name}`])).stdout;
  const printed = async (line: string) =>
    (await odradek([...line.split(" "), "--json", "--dir", place.directory])).stdout;
  const values = async (line: string) =>
    (await printed(`consume --from-beginning ${line}`)).match(/(?<="value":")[^"]+/g);

  expect(JSON.parse(await printed("users list"))).toMatchObject(JSON.parse(await expected("users.json")));
  expect(JSON.parse(await printed("acls list"))).toMatchObject(JSON.parse(await expected("acls.json")));
  expect(await values("damaged --max 10")).toEqual(Array.from({ length: 10 }, (_, offset) => `record-${offset}`));
  expect(existsSync(damage)).toBe(false);
  const state = () => readFileSync(at("node-1/logs/damaged-0/odradek-state"), "utf8");
  await expect.poll(state, { timeout: 30_000 }).not.toContain('"damage"');
  expect(await printed("consume latest --from-beginning --max 8")).toBe(await expected("latest.jsonl"));

  const asAdmin = { ...JSON.parse(readFileSync(at("clients/admin.kafkajs.json"), "utf8")), logLevel: logLevel.NOTHING };
  // Whether or not the open transactions have timed out by this machine's clock, a new producer ends them.
  for (const transactionalId of ["open-1", "open-2"]) {
    const producer = new Kafka({ ...asAdmin, retry: { retries: 10 } }).producer({ transactionalId });
    onTestFinished(() => producer.disconnect());
    await producer.connect();
    await producer.transaction();
  }
  const sasl = { mechanism: "scram-sha-512", username: "alice", password: "alice-secret" };
  const alice = new Kafka({ ...asAdmin, sasl }).producer();
  onTestFinished(() => alice.disconnect());
  await alice.connect();
  await alice.send({ topic: "payments", messages: [{ value: "new" }] });
  await expect(alice.send({ topic: "damaged", messages: [{ value: "new" }] })).rejects.toThrow(/authoriz/i);
  expect(await values("payments --max 6 --isolation read_uncommitted")).toEqual([
    "committed",
    "aborted",
    "open-1",
    "open-2",
    "later",
    "new",
  ]);
  expect(await values("payments --max 3 --isolation read_committed")).toEqual(["committed", "later", "new"]);
});
