import { existsSync, writeFileSync } from "node:fs";
import { expect } from "vitest";
import { caughtUp } from "../support/clusters/standby.ts";
import type { ServerProcess } from "../support/harness/processes.ts";
import type { StoredSite } from "./stored-site.ts";
import { pay } from "./write-site.ts";
import { followCommand, startSites } from "./write-standby.ts";
import { WAIT } from "./write-troubled-standby.ts";

/** By directory. */
const MOVED_TOPICS = { finished: ["invoices"], running: ["jobs", "payments", "credits", "short"] };
export const SOURCE_NAMES = Object.keys(MOVED_TOPICS).map((directory) => `${directory}/standby-source.json`);
export const INVOICE_BYTES_MAX = 54_321;
/** A zero, the id 7 in four bytes, and the data. */
const WITH_SCHEMA_ID = "\0\0\0\0\u0007encoded\n";

export function startMove(source: StoredSite, standby: StoredSite, directory: string): ServerProcess {
  const topics = MOVED_TOPICS[directory].map((topic) => `--topic ${topic}`);
  return standby.spawn(`${followCommand(source, directory)} ${topics.join(" ")}`);
}

async function catchUp(source: StoredSite, standby: StoredSite, directory: string): Promise<void> {
  const follower = startMove(source, standby, directory);
  const runCommand = (name: string, ...options: string[]) =>
    standby.attempt(["standby", name, directory, ...options].join(" "));
  await caughtUp({ standby: runCommand }, follower);
  await follower.stop();
}

/** The open transaction hides the debit, so the credit's cut is not whole. */
async function splitTransaction(source: StoredSite): Promise<void> {
  await pay(source, "open");
  const producer = source.kafkajs().producer({ transactionalId: "transfer" });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: "payments", messages: [{ value: "debit" }] });
  await transaction.send({ topic: "credits", messages: [{ value: "credit" }] });
  await transaction.commit();
  await producer.disconnect();
}

/** Has a release write the two sites of format 10 that released-moves.test.ts describes. */
export async function writeMoves(release: string, fixtures: { source: string; standby: string }): Promise<void> {
  const { source, standby } = await startSites(release);
  await source.odradek(`topics create invoices -p 1 --config max.message.bytes=${INVOICE_BYTES_MAX}`);
  for (const topic of ["credits", "short"]) await source.odradek(`topics create ${topic} -p 1`);
  await source.odradek("produce invoices", "i0\n");
  await source.odradek("produce short", WITH_SCHEMA_ID);
  for (const directory of Object.keys(MOVED_TOPICS)) await catchUp(source, standby, directory);
  await standby.odradek("standby take-over finished");

  await source.odradek("topics alter short --set retention.ms=7654321000000");
  await source.stop();
  await source.start();
  await splitTransaction(source);
  const follower = startMove(source, standby, "running");
  await expect.poll(() => standby.odradek("topics describe short"), WAIT).toContain("keeps-less");
  await expect.poll(() => existsSync(standby.at("running/standby-waiting.json")), WAIT).toBe(true);
  await follower.stop();

  for (const name of SOURCE_NAMES) standby.edit(name, source.withPlaceholders);
  const expected = { writtenMs: Date.now(), records: await standby.odradek("consume jobs payments --to-end --json") };
  for (const [name, site] of Object.entries({ source, standby })) {
    writeFileSync(site.at("expected.json"), JSON.stringify(expected));
    await site.stop();
    await site.pack(fixtures[name]);
  }
}
