import { spawn, type ChildProcess } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { copyCheckout } from "../support/harness/checkout.ts";
import { freePlace, isFree } from "../support/clusters/local-cluster.ts";
import {
  childEnvironment,
  eventually,
  run,
  ServerProcess,
  temporaryDirectory,
  type Finished,
} from "../support/harness/processes.ts";
import { forBrokers, docsBlock } from "../support/harness/docs-blocks.ts";

/**
 * Runs the commands of README.md verbatim in a fresh clone: install, start, use, stop and restart. The
 * tests share the clone and run in order.
 */

/** The default broker, client, quorum and election ports of `npm start`. */
const DEFAULT_PORTS = [9092, 2181, 2888, 3888].flatMap((first) => [first, first + 1, first + 2]);
/** Prefer npm's cache. */
const NPM = {
  npm_config_prefer_offline: "true",
  npm_config_audit: "false",
  npm_config_fund: "false",
  npm_config_update_notifier: "false",
};

/** A program in its own process group, as a shell starts it, so that Ctrl-C reaches all its children. */
class Terminal {
  output = "";
  readonly child: ChildProcess;
  readonly ended: Promise<number | null>;

  constructor(
    command: string,
    { cwd, env = childEnvironment() }: { readonly cwd: string; readonly env?: NodeJS.ProcessEnv },
  ) {
    this.child = spawn("sh", ["-c", `exec ${command}`], {
      cwd,
      env: { ...env, ...NPM },
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.setEncoding("utf8").on("data", (text: string) => (this.output += text));
    this.ended = new Promise((done) => this.child.on("close", done));
  }

  get running(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  signal(signal: NodeJS.Signals): void {
    if (this.running && this.child.pid !== undefined) process.kill(-this.child.pid, signal);
  }

  /** The addresses in the `ready in …` line. */
  async ready(): Promise<{ readonly kafka: readonly string[]; readonly seconds: number }> {
    const [, seconds, kafka = ""] = await eventually("the line that says that it is ready", () => {
      if (!this.running) throw new Error(`npm start has ended: ${this.output}`);
      return (
        /^ready in (\d+\.\d) s {2}kafka (\S+) {2}zookeeper localhost:\d+,localhost:\d+,localhost:\d+$/m.exec(
          this.output,
        ) ?? undefined
      );
    });
    return { kafka: kafka.split(","), seconds: Number(seconds) };
  }
}

describe("a newcomer", () => {
  const place = temporaryDirectory();
  const clone = join(place.path, "odradek");
  /** Empty if the default ports are free, so that the commands match README.md exactly. */
  let flags: readonly string[] = [];
  let terminal: Terminal;
  let kafka: readonly string[];

  beforeAll(async () => {
    await copyCheckout(clone);
    if ((await Promise.all(DEFAULT_PORTS.map(isFree))).every(Boolean)) return;
    console.warn("README.md's default ports are taken on this machine: its commands are tried on others");
    const elsewhere = await freePlace();
    elsewhere.remove();
    flags = elsewhere.flags.slice(2);
  });

  afterAll(async () => {
    terminal?.signal("SIGKILL");
    await terminal?.ended;
    place.remove();
  });

  /** Runs a code block of README.md in a shell that stops at the first failing command. */
  const shell = (text: string): Promise<Finished> =>
    run("sh", ["-e", "-c", forBrokers(text, kafka)], { cwd: clone, timeoutMs: 60_000 });
  const odradek = (...args: readonly string[]): Promise<Finished> =>
    run(join(clone, "bin/odradek"), args, { cwd: clone });
  const start = (more: readonly string[] = flags): Terminal =>
    new Terminal(`npm start${more.length === 0 ? "" : ` -- ${more.join(" ")}`}`, { cwd: clone });

  test("npm ci and npm start bring up three nodes", { timeout: 300_000 }, async () => {
    const [install = "", begin = ""] = docsBlock("README.md", "sh").trimEnd().split("\n");
    expect([install, begin]).toEqual(["npm ci", "npm start"]);
    // Keep the full environment: npm may need variables that our own child processes do not.
    const installing = new Terminal(install, { cwd: clone, env: process.env });
    expect([await installing.ended, installing.output]).toMatchObject([0, expect.stringContaining("added ")]);
    terminal = start();
    await eventually(
      "what it builds and starts",
      () => !terminal.running || terminal.output.includes("ready in"),
      120_000,
    );
    ({ kafka } = await terminal.ready());
    expect(kafka).toHaveLength(3);
  });

  test("the first commands work as described", async () => {
    const { code, stdout, stderr } = await shell(docsBlock("README.md", "sh", "topics create"));
    expect({ code, stderr }).toEqual({ code: 0, stderr: "group readers has no members\n" });
    expect(stdout).toMatch(
      /^created topic greetings\nhello\n\nGROUP +TOPIC .*\nreaders +greetings +\d +1 +1 +0 .*\nNODE PROCESS ZOOKEEPER BROKER +BUILD\n/,
    );
    expect(stdout).toContain("partitions under-replicated: none");
    expect(JSON.parse((await odradek("topics", "describe", "greetings", "--json")).stdout)).toMatchObject([
      { partitions: [{ replicas: { length: 3 } }, { replicas: { length: 3 } }, { replicas: { length: 3 } }] },
    ]);
  });

  test("the code blocks for Kafka's scripts, kafkajs and startCluster work", async () => {
    const javascript = (page: string, word: string): readonly string[] => [
      "--input-type=module",
      "-e",
      forBrokers(docsBlock(page, "js", word), kafka),
    ];
    const reading = new ServerProcess(process.execPath, javascript("docs/start/quick-start.md", "kafka.consumer"), {
      cwd: clone,
    });
    const [scripts, embedded] = await Promise.all([
      shell(docsBlock("docs/start/quick-start.md", "sh", "kafka-topics.sh")),
      run(process.execPath, javascript("docs/develop/api.md", "startCluster"), { cwd: clone, timeoutMs: 60_000 }),
      eventually("what it has sent, and what was there before", () =>
        ["Node", "hello"].every((value) => reading.output.split("\n").includes(value)),
      ).finally(() => void reading.stop("SIGKILL")),
    ]);
    expect(scripts).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /^Created topic letters\.\nhello\n\nGROUP +TOPIC .*\nscripts +letters +\d +1 +1 +0 /,
      ) as string,
    });
    expect(embedded).toMatchObject({ code: 0 });
  });

  test("a second npm start reports the running cluster or the ports in use", async () => {
    const [same, elsewhere] = [start(), start([...flags, "--dir", join(place.path, "elsewhere")])];
    expect([await same.ended, await elsewhere.ended]).toEqual([1, 1]);
    expect(same.output).toMatch(/odradek-data is already running \(process \d+\)/);
    for (const at of kafka)
      expect(elsewhere.output).toMatch(
        new RegExp(`^port ${at.split(":")[1]} is taken by process \\d+ .*--kafka-port$`, "m"),
      );
    expect(existsSync(join(place.path, "elsewhere"))).toBe(false);
  });

  test("Ctrl-C stops everything cleanly and exits with 0", async () => {
    terminal.signal("SIGINT");
    expect(await terminal.ended).toBe(0);
    expect(terminal.output).toMatch(/\nstopping\n(node \d stopped\n){3}stopped\n$/);
    expect(await odradek("status")).toMatchObject({ code: 1 });
  });

  test("the next npm start has all the data, and odradek down stops it", async () => {
    terminal = start();
    expect((await terminal.ready()).kafka).toEqual(kafka);
    const { code, stdout } = await odradek("consume", "greetings", "letters", "--from-beginning", "--max", "3");
    expect([code, stdout.split("\n").toSorted()]).toEqual([0, ["", "Node", "hello", "hello"]]);
    expect((await odradek("groups", "describe", "scripts")).stdout).toMatch(/\nscripts +letters +\d +1 +1 +0 /);
    expect(await odradek("down")).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("stopped the cluster in ") as string,
    });
    expect(await terminal.ended).toBe(0);
  });
});
