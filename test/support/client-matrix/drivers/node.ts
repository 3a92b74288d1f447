import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { withCacheLock } from "../../harness/cache-lock.ts";
import { CACHE } from "../../harness/cache.ts";
import { run } from "../../harness/processes.ts";
import { reportSkipped } from "../../harness/skipped.ts";
import type { ClientUnderTest, Codec } from "../client.ts";
import { runScript, scriptedClient } from "./script.ts";

const CODECS: readonly Codec[] = ["none", "gzip", "snappy", "lz4", "zstd"];

export function kafkaJs(bootstrap: string): ClientUnderTest {
  return scriptedClient({
    name: "kafkajs",
    command: [process.execPath, join(import.meta.dirname, "kafkajs.mjs")],
    codecs: CODECS,
    bootstrap,
  });
}

/** @platformatic/kafka needs a newer Node than this project does; `node` is the path of one. */
export function platformaticKafka(bootstrap: string, node: string): ClientUnderTest {
  return scriptedClient({
    name: "@platformatic/kafka",
    command: [node, join(import.meta.dirname, "platformatic.mjs")],
    codecs: CODECS,
    bootstrap,
  });
}

/**
 * Uses a driver's admin client to set a group's offsets and delete the group. Returns what the client
 * observed.
 */
export async function administer(
  script: "kafkajs.mjs" | "platformatic.mjs",
  options: { readonly node: string; readonly bootstrap: string; readonly groupId: string; readonly topic: string },
): Promise<unknown> {
  return JSON.parse(
    await runScript(options.node, [join(import.meta.dirname, script), "administer", JSON.stringify(options)]),
  );
}

const PLATFORMATIC_VERSION = "2.12.1";

/** It is not among the devDependencies, because npm would warn on Node 20 that it needs a newer one. */
export function installPlatformatic(): Promise<void> {
  return withCacheLock("platformatic", async () => {
    const prefix = join(CACHE, "platformatic");
    const manifest = join(prefix, "node_modules/@platformatic/kafka/package.json");
    if (existsSync(manifest) && JSON.parse(readFileSync(manifest, "utf8")).version === PLATFORMATIC_VERSION) return;
    const args = ["install", "--prefix", prefix, "--ignore-scripts", `@platformatic/kafka@${PLATFORMATIC_VERSION}`];
    const env = { NODE_EXTRA_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"] };
    const { code, stderr } = await run("npm", args, { env, timeoutMs: 300_000 });
    if (code !== 0) throw new Error(`npm failed to install @platformatic/kafka: ${stderr}`);
  });
}

/** The path of a Node 24: this one, ODRADEK_TEST_NODE24, or npm's. Undefined, with a warning, if there is none. */
export async function node24(): Promise<string | undefined> {
  if (Number(process.versions.node.split(".")[0]) >= 24) return process.execPath;
  if (process.env["ODRADEK_TEST_NODE24"] !== undefined) return process.env["ODRADEK_TEST_NODE24"];
  const { code, stdout, stderr } = await run("npx", ["--yes", "node@24", "-p", "process.execPath"], {
    timeoutMs: 60_000,
  }).catch((error: unknown) => ({ code: -1, stdout: "", stderr: String(error) }));
  if (code === 0) return stdout.trim();
  reportSkipped(`@platformatic/kafka: npx can't bring Node 24 (${stderr.trim()})`);
  return undefined;
}
