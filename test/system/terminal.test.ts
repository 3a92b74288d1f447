import { afterAll, beforeAll, expect, test } from "vitest";
import { freePlace, ODRADEK, odradek } from "../support/clusters/local-cluster.ts";
import { eventually, run } from "../support/harness/processes.ts";

/** The everyday commands on a real terminal, typed from habit. */

const ESCAPE = "\u001B";
let place;
let ready;

beforeAll(async () => {
  place = await freePlace();
  const started = await odradek(["start", "-d", "--json", "--no-console", "--topic", "orders:2", ...place.flags]);
  ready = JSON.parse(started.stdout);
  await run(ODRADEK, ["produce", "orders", "-p", "0", "-b", ready.kafka[0]], { input: "a\nb\nc\n" });
  for (const group of ["billing", "$(touch owned)"])
    await odradek(["consume", "orders", "-g", group, "--from-beginning", "-n", "1", "-b", ready.kafka[0]]);
}, 120_000);

afterAll(async () => {
  await odradek(["down", "--dir", place.directory]);
  place.remove();
});

async function onTerminal(line, { columns = 80, ...variables } = {}) {
  const command = `stty cols ${columns}; ${ODRADEK} ${line} --dir ${place.directory}`;
  const env = { TERM: "xterm-256color", CI: undefined, NO_COLOR: undefined, ...variables };
  return (await run("script", ["-qec", command, "/dev/null"], { env })).stdout.trim().split("\r\n");
}

const piped = async (line) => (await odradek([...line.split(" "), "--dir", place.directory])).stdout;
const completed = async (line) => (await odradek(["__complete", "--", ...line.split(" ")])).stdout;

test("status has color, except with NO_COLOR, on a dumb terminal, in JSON and in a pipe", async () => {
  expect((await onTerminal("status")).join("\n")).toContain(`${ESCAPE}[32mleader`);
  const plain = await Promise.all([
    onTerminal("status", { NO_COLOR: "1" }),
    onTerminal("status", { TERM: "dumb" }),
    onTerminal("status --json"),
    piped("status"),
  ]);
  for (const output of plain.map(String)) {
    expect(output).toContain("leader");
    expect(output).not.toContain(ESCAPE);
  }
});

test.each(["", " --members", " --state"])("groups describe%s fits the width", async (flag) => {
  const lines = await onTerminal(`group describe billing${flag}`, { columns: 60 });
  expect(lines.join()).toContain("billing");
  // The terminal wraps a sentence well enough.
  expect(lines.filter((line) => line.length > 60 && !line.startsWith("the oldest unread record"))).toEqual([]);
});

test("groups describe has a total, but not in a pipe", async () => {
  expect((await onTerminal("groups describe billing")).join("\n")).toMatch(/^total lag of billing: 2 on /m);
  expect(await piped("groups describe billing")).toMatch(/CONSUMER-ID +HOST +CLIENT-ID\n(billing .*\n)+$/);
});

test("logs are merged by time, and stay in the order of the nodes in a pipe", async () => {
  const field = (lines, at) => lines.filter((line) => /^\d \d{4}-/.test(line)).map((line) => line.split(" ")[at]);
  const nodes = field(await onTerminal("logs"), 0);
  expect(nodes.indexOf("3")).toBeLessThan(nodes.lastIndexOf("1"));
  const inPipe = field((await piped("logs")).split("\n"), 0);
  expect(inPipe).toEqual(inPipe.toSorted());
  expect(new Set(inPipe).size).toBe(3);
});

test("completion offers the cluster's topics, and the groups whose names are safe in a shell", async () => {
  // A busy machine may miss the time limit of one attempt.
  const offered = (line) => eventually("some names", async () => (await completed(line)) || undefined);
  expect(await offered(`consume --dir ${place.directory} `)).toBe("orders\n");
  expect(await offered(`group describe -b ${ready.kafka[0]} `)).toBe("billing\n");
});

test("completion ends without names if the cluster hangs or has stopped", async () => {
  const tab = () => odradek(["__complete", "--", "consume", "--dir", place.directory, ""]);
  const pids = Object.values(ready.pids.nodes);
  for (const pid of pids) process.kill(pid, "SIGSTOP");
  const whileHung = await tab().finally(() => pids.map((pid) => process.kill(pid, "SIGCONT")));
  expect(whileHung).toMatchObject({ code: 0, stdout: "", stderr: "" });
  expect(await piped("stop")).toContain("stopped the cluster");
  expect(await tab()).toMatchObject({ code: 0, stdout: "", stderr: "" });
}, 120_000);
