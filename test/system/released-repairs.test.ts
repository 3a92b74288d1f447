// @tier gate
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { BrokersView } from "../support/commands/brokers-view.ts";
import { freePlace, ODRADEK, odradek, up } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { freePort, run } from "../support/harness/processes.ts";
import { lines, withoutMarks } from "./unpacked-site.ts";

const FIXTURE = join(packageRoot, "test/fixtures/format-3.tgz");
const FIRST_PORT = 21_000;
const TOPICS = ["orders", "latest", "diverged", "gap", "follower", "last"];

/**
 * fixtures/format-3.tgz is a cluster directory written by release 0.5.0, with what that release printed about it. Never
 * regenerate it. It has two versions of a schema, and these topics:
 * - orders: read by the group "readers", which uses the consumer protocol (KIP-848)
 * - latest: compacted, with committed and aborted transactions
 * - diverged: broker 2 set three records aside after an unclean election
 * - gap: its only replica lost offset 16, and the repair has finished
 * - follower: broker 1 cut offset 21 out of a committed transaction, and waits for the intact leader, broker 3
 * - last: the same damage, but broker 1 is the last in-sync replica, and waits for broker 2
 */
test("opens a cluster directory of format 3 with finished and unfinished repairs, set-aside records and schemas", async () => {
  const place = await freePlace();
  onTestFinished(() => place.remove());
  const relocated = (text: string) => text.replaceAll("@DIRECTORY@", place.directory);
  const unpack = ["-xzf", FIXTURE, "-C", place.directory, "--strip-components=1", "format-3"];
  expect(await run("tar", unpack)).toMatchObject({ code: 0 });
  for (const node of [1, 2, 3]) {
    for (const name of ["server", "zookeeper"]) {
      const path = join(place.directory, `node-${node}/config/${name}.properties`);
      const text = readFileSync(path, "utf8").replace(/\b210[01]\d\b/g, (port) =>
        String(place.kafkaPort + Number(port) - FIRST_PORT),
      );
      writeFileSync(path, relocated(text));
    }
  }

  const registry = ["--registry", "--registry-port", String(await freePort())];
  const cluster = await up({ ...place, flags: [...place.flags, ...registry] });
  onTestFinished(() => cluster.process.stop().then(() => undefined));
  const expected = async (name: string) => relocated((await run("tar", ["-xzOf", FIXTURE, `expected/${name}`])).stdout);
  const printed = async (line: string) =>
    (await odradek([...line.split(" "), "--json", "--dir", place.directory])).stdout;
  const brokers = new BrokersView(
    cluster.ready.kafka.map((bootstrap, at) => ({ id: at + 1, port: place.kafkaPort + at, bootstrap, running: true })),
  );
  for (const topic of [...TOPICS, "_schemas", "__consumer_offsets", "__transaction_state"]) await brokers.inSync(topic);

  for (const [isolation, count] of Object.entries({ read_committed: 156, read_uncommitted: 180 })) {
    const records = await printed(
      `consume ${TOPICS.join(" ")} --from-beginning --isolation ${isolation} --max ${count} --timeout 20000`,
    );
    expect(lines(withoutMarks(records))).toEqual(lines(await expected(`${isolation}.jsonl`)));
  }
  const [{ type, offsets }] = JSON.parse(await expected("group.json"));
  expect(JSON.parse(await printed("groups describe readers"))).toMatchObject([{ type, offsets }]);
  expect(JSON.parse(await printed("schemas show orders-value"))).toMatchObject(
    JSON.parse(await expected("schema.json")),
  );
  // A repair may set more aside.
  const [setAside] = JSON.parse(await expected("set-aside.json"));
  expect(JSON.parse(await printed("set-aside list"))).toContainEqual(expect.objectContaining(setAside));
  expect(await odradek(["verify", "--dir", place.directory])).toMatchObject({ code: 0 });

  for (const [topic, offset] of Object.entries({ gap: 30, follower: 48, last: 48 })) {
    const produced = await run(ODRADEK, ["produce", topic, "--dir", place.directory], { input: "new\n" });
    expect(produced).toMatchObject({ code: 0 });
    const record = await printed(
      `consume ${topic} --partition 0 --offset ${offset} --isolation read_committed --max 1`,
    );
    expect(JSON.parse(record)).toMatchObject({ offset, value: "new" });
  }
});
