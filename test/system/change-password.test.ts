// @tier release
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { freePlace, ODRADEK, up } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";

const MANUAL = readFileSync(join(packageRoot, "docs/operate/security.md"), "utf8");
const SECTION = /### Change a password[^]*?\n### /.exec(MANUAL)?.[0] ?? "";
const [create, grant, check, remove] = SECTION.match(/(?<=^ +odradek ).*/gm) ?? [];
const SOON = { timeout: 30_000 };

test("an application that follows the manual changes its password with no failed login and no lost record", async () => {
  const place = await freePlace();
  onTestFinished(() => place.remove());
  // Clients log in again every few seconds, so a password that stopped working would show.
  const flags = [...place.flags, "--secure", "--nodes", "1", "--no-console", "--set", "connections.max.reauth.ms=2000"];
  const { process, ready } = await up({ ...place, flags });
  onTestFinished(async () => void (await process.stop()));
  const odradek = async (line: string, input = "") => {
    const result = await run(ODRADEK, [...line.split(" "), "--dir", place.directory], { input });
    expect({ line, ...result }).toMatchObject({ code: 0 });
    return result.stderr;
  };
  const [sent, received] = [[] as string[], new Set<string>()];
  const options = JSON.parse(readFileSync(ready.clientFiles.kafkajs, "utf8"));
  const start = async (username: string, password: string) => {
    const sasl = { mechanism: "scram-sha-512", username, password } as const;
    const kafka = new Kafka({ ...options, clientId: "till", sasl, logLevel: logLevel.NOTHING });
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 200, heartbeatInterval: 200 });
    await Promise.all([producer.connect(), consumer.subscribe({ topic: "orders", fromBeginning: true })]);
    await consumer.run({ eachMessage: async ({ message }) => void received.add(String(message.value)) });
    const stopping = new AbortController();
    const writing = (async () => {
      for (let count = 0; !stopping.signal.aborted; count++) {
        await producer.send({ topic: "orders", messages: [{ value: `${username} ${count}` }] });
        sent.push(`${username} ${count}`);
      }
    })();
    const stop = async () => {
      stopping.abort();
      await writing.finally(() => Promise.all([producer.disconnect(), consumer.disconnect()]));
    };
    onTestFinished(stop);
    await expect.poll(() => received.has(`${username} 0`), SOON).toBe(true);
    return stop;
  };
  await odradek("topics create orders");
  await odradek(create.replace("shop-2", "shop"), "first");
  await odradek(grant.replace("shop-2", "shop"));
  const stopFirst = await start("shop", "first");

  await odradek(create, "second");
  await odradek(grant);
  const stopSecond = await start("shop-2", "second");
  expect(await odradek(check)).toContain(
    'user shop is in use by 1 client, whose logins fail after this change: "till" at',
  );
  await stopFirst();
  await expect.poll(() => odradek(check), SOON).not.toContain("warning");
  await odradek(remove);

  const count = sent.length;
  await expect.poll(() => sent.length, SOON).toBeGreaterThan(count + 100);
  const written = [...sent];
  await expect.poll(() => written.filter((value) => !received.has(value)), SOON).toEqual([]);
  await stopSecond();
  const log = readFileSync(join(place.directory, "node-1/node.log"), "utf8");
  expect(log).toContain("Changed credentials");
  expect(log).not.toMatch(/Failed authentication|Closing connection of a deleted user/);
}, 180_000);
