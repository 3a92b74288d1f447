import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { run } from "../harness/processes.ts";
import { reportSkipped } from "../harness/skipped.ts";

/** Debian's Python, regardless of PATH. */
const PYTHON = "/usr/bin/python3";
const CHECKS = [
  "nodes",
  "ephemeral",
  "watches",
  "transaction",
  "acls",
  "lock",
  "lock_of_the_dead",
  "election",
  "barrier",
  "double_barrier",
  "counter",
  "queue",
  "party",
  "reconnect",
  "pipelined",
  "commands",
];

/** The only user with access to one of the znodes that the script creates. */
export const KAZOO_USER = { user: "ada", password: "secret" };

export const hasKazoo = existsSync("/usr/lib/python3/dist-packages/kazoo");
if (!hasKazoo)
  reportSkipped("what needs kazoo: no /usr/lib/python3/dist-packages/kazoo (apt-get install python3-kazoo)");

/** Tests kazoo's client and all its recipes against `host:port,…`. Throws with kazoo's error output. */
export async function runKazoo(connect: string): Promise<void> {
  const finished = await run(PYTHON, [join(import.meta.dirname, "zookeeper-kazoo.py"), connect], {
    timeoutMs: 100_000,
  });
  if (finished.code !== 0) throw new Error(`kazoo ended after:\n${finished.stdout}${finished.stderr}`);
  expect(finished.stdout.trim().split("\n")).toEqual(CHECKS.map((name) => `ok ${name}`));
}

/** Reads a znode with kazoo. */
export async function kazooGet(connect: string, path: string): Promise<string> {
  return (await kazooNode(connect, "get", path)).trimEnd();
}

/** Sets the data of an existing znode with kazoo. */
export async function kazooSet(connect: string, path: string, data: string): Promise<void> {
  await kazooNode(connect, "set", path, data);
}

export interface KazooReconfig {
  /** `user:password` for the digest scheme. */
  readonly login?: string;
  readonly joining?: string;
  readonly leaving?: string;
  readonly members?: string;
  readonly fromVersion?: number;
}

/** Returns the new config, or the name of kazoo's exception. */
export async function kazooReconfig(connect: string, request: KazooReconfig): Promise<string> {
  const { login = "-", joining = "", leaving = "", members = "", fromVersion = -1 } = request;
  const args = [connect, login, joining, leaving, members, String(fromVersion)];
  const { code, stdout, stderr } = await run(PYTHON, [join(import.meta.dirname, "kazoo-reconfig.py"), ...args]);
  if (code !== 0) throw new Error(`kazoo can't reconfigure with ${args.join(" ")}: ${stderr}`);
  return stdout.trimEnd();
}

async function kazooNode(connect: string, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(PYTHON, [join(import.meta.dirname, "kazoo-node.py"), connect, ...args]);
  if (code !== 0) throw new Error(`kazoo can't ${args.join(" ")}: ${stderr}`);
  return stdout;
}
