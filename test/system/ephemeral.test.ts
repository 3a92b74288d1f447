import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { createInterface } from "node:readline";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePlace, isAlive, odradek, ODRADEK, up, type Ready } from "../support/clusters/local-cluster.ts";
import { childEnvironment, eventually, freePort, run, temporaryDirectory } from "../support/harness/processes.ts";

/** `odradek up --ephemeral`, `--faults` and `odradek fault`. */

async function ephemeral(flags: readonly string[], stdin: "pipe" | "ignore" = "pipe") {
  const child = spawn(ODRADEK, ["up", "--ephemeral", "--json", ...flags], {
    env: childEnvironment(),
    stdio: [stdin, "pipe", "pipe"],
  });
  const output = { lines: [] as string[], stderr: "" };
  child.stderr?.on("data", (text) => (output.stderr += text));
  const lines = createInterface(child.stdout!).on("line", (line) => output.lines.push(line));
  const ended = once(child, "close").then(([code]) => code as number | null);
  await Promise.race([once(lines, "line"), ended]);
  if (output.lines[0] === undefined) throw new Error(`the cluster did not start: ${output.stderr}`);
  const ready: Ready & { directory: string } = JSON.parse(output.lines[0]);
  const stop = (): Promise<number | null> => (child.kill(), ended);
  return { child, ready, output, ended, stop };
}

async function call({ console: url }: Ready, route: string, headers: Record<string, string> = {}) {
  const [method, path] = route.split(" ");
  const response = await fetch(`${url}/api${path}`, { method, headers });
  return { status: response.status, ...(await response.json()) };
}

describe("an ephemeral cluster", () => {
  test("has its declared topics when it is ready, and fails for one that cannot be created", async () => {
    const { ready, stop } = await ephemeral(["--nodes", "1", "--topic", "orders:3", "--topic", "settings:1:1:compact"]);
    onTestFinished(async () => void (await stop()));
    const { stdout } = await run(ODRADEK, ["topics", "describe", "--dir", ready.directory]);
    expect(stdout).toMatch(/orders[^]*settings[^]*cleanup\.policy=compact/);
    await expect(ephemeral(["--nodes", "1", "--topic", "orders:1:3"])).rejects.toThrow(
      "cannot create the topic orders",
    );
    await expect(ephemeral(["--topic", "orders:none"])).rejects.toThrow("such as orders:6:3");
  });

  test("runs beside another, has no faults, and leaves nothing when its input closes or it gets a signal", async () => {
    const both = await Promise.all([ephemeral(["--nodes", "1"]), ephemeral(["--nodes", "1"], "ignore")]);
    for (const { stop } of both) onTestFinished(async () => void (await stop()));
    const [piped, background] = both;
    expect(await call(piped.ready, "POST /faults/reset")).toMatchObject({
      status: 403,
      error: { code: "ERR_FAULTS_DISABLED" },
    });
    for (const where of [`--dir=${piped.ready.directory}`, `--console=${piped.ready.console}`])
      expect(await odradek(["fault", "kill", "1", where])).toMatchObject({
        code: 1,
        stderr: expect.stringContaining("odradek up --faults"),
      });
    expect(background.output.stderr).toContain("runs until it gets SIGINT or SIGTERM");
    expect((await odradek(["status", "--dir", background.ready.directory])).code).toBe(0);

    piped.child.stdin?.end();
    background.child.kill("SIGTERM");
    for (const { ended, ready, output } of both) {
      expect([await ended, output.lines.length, existsSync(ready.directory)]).toEqual([0, 1, false]);
      expect(Object.values(ready.pids.nodes).filter(isAlive)).toEqual([]);
    }
  });

  test("leaves nothing when its input closes during the start, or when it cannot start", async () => {
    const temporary = temporaryDirectory();
    onTestFinished(() => temporary.remove());
    const env = { TMPDIR: temporary.path };
    expect(await run(ODRADEK, ["up", "--ephemeral", "--json"], { env })).toEqual({ code: 0, stdout: "", stderr: "" });
    expect(await run(ODRADEK, ["up", "--ephemeral", "--nodes", "9000"], { env })).toMatchObject({ code: 2 });
    expect(readdirSync(temporary.path)).toEqual([]);
  });

  test("that was killed is removed by the next", async () => {
    const { child, ready } = await ephemeral(["--nodes", "1", "--faults"]);
    child.kill("SIGKILL");
    await eventually("the node exits", () => !Object.values(ready.pids.nodes).some(isAlive));
    await run(ODRADEK, ["up", "--ephemeral", "--nodes", "1"]);
    expect(existsSync(ready.directory)).toBe(false);
  });

  test.each([
    ["--ephemeral --dir x", "'--ephemeral' cannot be used with option '--dir"],
    ["--ephemeral -d", "'--ephemeral' cannot be used with option '-d, --detach'"],
    ["--faults --no-console", "'--faults' cannot be used with option '--no-console'"],
  ])("refuses %s", async (flags, message) => {
    expect(await odradek(["up", ...flags.split(" ")])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(message),
    });
  });
});

describe("odradek fault", () => {
  let cluster: Awaited<ReturnType<typeof ephemeral>>;
  const inCluster = (words: string, input = "") =>
    run(ODRADEK, [...words.split(" "), "--dir", cluster.ready.directory], { input, timeoutMs: 60_000 });
  const fault = async (words: string): Promise<string> => {
    const { code, stdout, stderr } = await inCluster(`fault ${words}`);
    expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
    return stdout.trimEnd();
  };

  beforeAll(async () => {
    cluster = await ephemeral(["--faults"]);
  });
  afterEach(async () => {
    await fault("reset");
    expect(await fault("list")).toBe("node 1: running\nnode 2: running\nnode 3: running");
    expect((await inCluster("topics list")).stdout).not.toContain("orders");
  });
  afterAll(() => cluster?.stop());

  test.each([
    ["kill", "down", "start N"],
    ["stop", "down", "start N"],
    ["pause", "paused", "resume N"],
    ["isolate", "isolated", "heal"],
  ])(
    "%s moves the leadership",
    async (action, state, undo) => {
      await inCluster("topics create orders");
      const leader = await fault("leader orders");
      await fault(`${action} ${leader}`);
      expect(await fault("list")).toContain(`node ${leader}: ${state}`);
      await fault("wait --timeout 50000");
      expect(await fault("leader orders")).not.toBe(leader);
      await fault(undo.replace("N", leader));
      expect(await fault("list")).toContain(`node ${leader}: running`);
    },
    120_000,
  );

  test("injects errors, and counts their hits", async () => {
    await inCluster("topics create orders");
    const id = await fault("inject Produce --topic orders --error NOT_ENOUGH_REPLICAS --times 2");
    expect((await inCluster("produce orders", "spool\n")).code).toBe(0);
    expect(JSON.parse(await fault(`remove ${id} --json`))).toMatchObject({ api: "Produce", count: 2 });
    expect(await call(cluster.ready, `DELETE /faults/injections/${id}`)).toMatchObject({ status: 404 });
    await fault("inject Fetch --delay 10");
  });

  test("a paused node that the Overview page kills comes back without its pause", async () => {
    await fault("pause 3");
    await call(cluster.ready, "POST /nodes/3/kill");
    await fault("start 3");
    expect(await fault("list")).toContain("node 3: running");
  });

  test("names what is wrong with a request", async () => {
    for (const [words, message] of [
      ["kill 4", "there is no node 4"],
      ["inject Prodce --disconnect", "did you mean Produce?"],
      ["inject Produce", "give error, delayMs or disconnect"],
      ["leader orders --partition x", "partition must be"],
    ] as const)
      expect(await inCluster(`fault ${words}`)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
    const foreign = await call(cluster.ready, "POST /faults/nodes/1/kill", { origin: "http://example.com" });
    expect(foreign).toMatchObject({ status: 403, error: { code: "ERR_ORIGIN" } });
  });
});

describe("--faults", () => {
  test("needs the console's token in a secure cluster, and a read-only console refuses it", async () => {
    const { ready, stop } = await ephemeral(["--nodes", "1", "--faults", "--secure", "--console-read-only"]);
    onTestFinished(async () => void (await stop()));
    expect(await call(ready, "GET /faults")).toMatchObject({ status: 401 });
    const authorization = `Bearer ${readFileSync(ready.consoleTokenFile ?? "", "utf8").trim()}`;
    expect((await call(ready, "POST /faults/reset", { authorization })).error.code).toBe("ERR_READ_ONLY");
    expect(await odradek(["fault", "wait", "--dir", ready.directory])).toMatchObject({ code: 0 });
    expect((await odradek(["fault", "list", `--console=${ready.console}`])).stderr).toContain("--token-file");
  });

  test("in a lasting directory ends with its run, and stops a paused node cleanly", async () => {
    const place = await freePlace();
    const { process: started } = await up({ ...place, flags: [...place.flags, "--nodes", "1", "--faults"] });
    onTestFinished(() => started.stop().then(() => place.remove()));
    expect((await odradek(["fault", "pause", "1", "--dir", place.directory])).code).toBe(0);
    expect(await started.stop()).toBe(0);
    expect(readdirSync(`${place.directory}/node-1/logs`)).toContain(".kafka_cleanshutdown");
    expect((await odradek(["fault", "list", "--dir", place.directory])).stderr).toContain("no cluster is running");
  });

  test("fails if the console cannot listen", async () => {
    const port = await freePort();
    const holder = createServer().listen(port, "127.0.0.1");
    onTestFinished(() => void holder.close());
    await expect(ephemeral(["--nodes", "1", "--faults", "--console-port", String(port)])).rejects.toThrow(
      "--faults needs the console",
    );
  });
});
