// @isolated
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import process from "node:process";
import { afterEach, describe, expect, test, vi } from "vitest";
import { run, temporaryDirectory } from "../../../test/support/harness/processes.ts";
import { VERSION_LINE } from "../kafka/version.ts";
import { runServer } from "./process.ts";

describe("a server in the foreground", () => {
  const signals = ["SIGTERM", "SIGINT", "SIGHUP"] as const;
  const before = new Map(signals.map((signal) => [signal, process.listeners(signal)]));
  afterEach(() => {
    vi.restoreAllMocks();
    vi.unstubAllEnvs();
    for (const signal of signals) {
      process.removeAllListeners(signal);
      for (const listener of before.get(signal) ?? []) process.on(signal, listener);
    }
  });

  /** Records what a server does on the signal, without ending this process. */
  async function afterSignal(signal: (typeof signals)[number]): Promise<readonly string[]> {
    const seen: string[] = [];
    vi.spyOn(process, "kill").mockImplementation((_pid, sent) => {
      seen.push(`ends by ${sent}`);
      return true;
    });
    vi.spyOn(process, "exit").mockImplementation((code) => seen.push(`exits with ${code}`) as never);
    await runServer(() => Promise.resolve({ stop: () => Promise.resolve(void seen.push("stops")) }));
    process.emit(signal, signal);
    await new Promise((done) => setImmediate(done));
    return seen;
  }

  test.each(["SIGTERM", "SIGINT"] as const)("stops cleanly on %s", async (signal) => {
    expect(await afterSignal(signal)).toEqual(["stops", "exits with 0"]);
  });

  test("stops cleanly when its terminal closes, and dies of that signal", async () => {
    expect((await afterSignal("SIGHUP")).slice(0, 2)).toEqual(["stops", "ends by SIGHUP"]);
  });

  test("outlives its terminal under nohup", async () => {
    vi.stubEnv("ODRADEK_NOHUP", "yes");
    expect(await afterSignal("SIGHUP")).toEqual([]);
  });
});

describe("bin/run-class", () => {
  const place = temporaryDirectory();
  afterEach(() => place.remove());

  test("sets ODRADEK_NOHUP only under nohup or -daemon", async () => {
    const [script, program, told] = [
      join(place.path, "bin/run-class"),
      join(place.path, "dist/bundle/server.js"),
      join(place.path, "told"),
    ];
    for (const path of [script, program]) mkdirSync(dirname(path), { recursive: true });
    copyFileSync(resolve(import.meta.dirname, "../../../bin/run-class"), script);
    writeFileSync(
      program,
      `require("node:fs").appendFileSync(${JSON.stringify(told)}, process.argv.at(-1) + " " + process.env.ODRADEK_NOHUP + "\\n");
      if (process.env.ODRADEK_LAUNCHER_FD) require("node:fs").writeSync(3, "running")`,
    );
    const server = ["-mark", "example.Server", "server", "server"];
    for (const command of [
      [script, ...server, "plain"],
      ["nohup", script, ...server, "nohup"],
      [script, ...server, "-daemon", "daemon"],
    ]) {
      expect(await run("env", command)).toMatchObject({ code: 0, stdout: "" });
    }
    await vi.waitFor(() => expect(readFileSync(told, "utf8")).toBe("plain undefined\nnohup yes\ndaemon yes\n"), 10_000);
  });

  test("-daemon shows only this run's output of a server that ends without a reason", async () => {
    const [script, program] = [join(place.path, "bin/run-class"), join(place.path, "dist/bundle/server.js")];
    for (const path of [script, program]) mkdirSync(dirname(path), { recursive: true });
    copyFileSync(resolve(import.meta.dirname, "../../../bin/run-class"), script);
    writeFileSync(program, "console.log(process.argv.at(-1))");
    for (const word of ["first", "second"])
      expect(await run(script, ["-mark", "example.Server", "server", "server", "-daemon", word])).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(new RegExp(`^${word}\nThe server has not started`)),
      });
  });

  test("-daemon --version exits with 0 and leaves the version in the output file, as Apache's script does", async () => {
    const [script, program] = [join(place.path, "bin/run-class"), join(place.path, "dist/bundle/server.js")];
    for (const path of [script, program]) mkdirSync(dirname(path), { recursive: true });
    copyFileSync(resolve(import.meta.dirname, "../../../bin/run-class"), script);
    writeFileSync(program, `import(${JSON.stringify(new URL("../main/kafka-server-start.ts", import.meta.url))})`);
    const args = ["-mark", "example.Server", "server", "server", "-daemon", "--version"];
    expect(await run(script, args)).toMatchObject({ code: 0, stdout: "", stderr: "" });
    expect(readFileSync(join(place.path, "logs/server.out"), "utf8")).toContain(VERSION_LINE);
  });
});
