import { afterAll, beforeAll, expect, test } from "vitest";
import { freePlace, ODRADEK, up, type Place, type Running } from "../support/clusters/local-cluster.ts";
import { run } from "../support/harness/processes.ts";

const JOBS = Array.from({ length: 200 }, (_, index) => `${index}\n`);
let place: Place;
let running: Running;

beforeAll(async () => {
  place = await freePlace();
  running = await up({ ...place, flags: [...place.flags, "--nodes", "1", "--no-console", "--topic", "jobs:1"] });
  await run(ODRADEK, ["produce", "jobs", "--dir", place.directory], { input: JOBS.join("") });
});

afterAll(async () => {
  await running?.process.stop("SIGTERM");
  place.remove();
});

const worker = (group: string, ...more: string[]) => [
  "consume",
  "jobs",
  "--share-group",
  group,
  "--dir",
  place.directory,
  ...more,
];
const rest = async (group: string) => (await run(ODRADEK, worker(group, "--timeout", "2s"))).stdout;

test("a script behind a pipe that crashes takes only the job that it has read", async () => {
  const script = '"$0" "$@" | { read -r job; echo "$job"; sleep 1; exit 1; }';
  const { stdout } = await run("bash", ["-c", script, ODRADEK, ...worker("piped", "--from-beginning")]);
  expect([stdout, await rest("piped")]).toEqual([JOBS[0], JOBS.slice(1).join("")]);
});

test("a consumer group commits nothing that the script has left in the pipe", async () => {
  const member = ["consume", "jobs", "--group", "readers", "--to-end", "--dir", place.directory];
  await run("bash", ["-c", '"$0" "$@" | { read -r job; sleep 1; exit 1; }', ODRADEK, ...member]);
  expect((await run(ODRADEK, member)).stdout).toBe(JOBS.join(""));
});

test("a parent that reads nothing from the socket takes no job", async () => {
  const parent = [
    "import socket, subprocess, sys, select",
    "ours, theirs = socket.socketpair()",
    "child = subprocess.Popen(sys.argv[1:], stdout=theirs)",
    "select.select([ours], [], [])",
    "ours.close()",
    "child.wait()",
  ];
  expect(
    await run("python3", ["-c", parent.join("\n"), ODRADEK, ...worker("socket", "--from-beginning")]),
  ).toMatchObject({ code: 0 });
  expect(await rest("socket")).toBe(JOBS.join(""));
});
