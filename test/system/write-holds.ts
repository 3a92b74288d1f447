import { existsSync } from "node:fs";
import { expect } from "vitest";
import type { StoredSite } from "./stored-site.ts";

/** Large enough that its loss makes a snapshot due. */
export const LOST_VALUE = "x".repeat(80_000);
export const HELD_TOPICS = ["lost-held", "policy-held"];
const RELEASED_TOPICS = ["lost-released", "policy-released"];

/** Adds the topics of format 7 that released-site.test.ts describes. */
export async function writeHolds({ odradek, at }: StoredSite): Promise<void> {
  const topics = [...HELD_TOPICS, ...RELEASED_TOPICS];
  const backUp = () => odradek(`backup backup --keep 1d --remote ${at("remote")}`);
  for (const topic of topics) {
    await odradek(`topics create ${topic} -p 1 --config cleanup.policy=compact --config segment.ms=1`);
    await odradek(`produce ${topic} --key lost`, LOST_VALUE);
  }
  await backUp();
  for (const topic of topics) {
    await odradek(`topics alter ${topic} --set cleanup.policy=delete`);
    await odradek(`topics trim ${topic} --all`);
    await odradek(`produce ${topic} --key kept`, "value");
    const segment = at(`odradek-data/node-1/logs/${topic}-0/00000000000000000000.log`);
    await expect.poll(() => existsSync(segment), { timeout: 90_000 }).toBe(false);
    if (topic.startsWith("lost-")) await odradek(`topics alter ${topic} --set cleanup.policy=compact`);
  }
  await backUp();
  for (const topic of RELEASED_TOPICS) await odradek(`backup backup --release --topic ${topic}`);
}
