import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { freePlace, ODRADEK, up, type Place, type Running } from "../support/clusters/local-cluster.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";

let home: string;
let place: Place;
let running: Running;

function odradek(line: string, input = "", profile?: string) {
  return run(ODRADEK, line.split(" "), { input, cwd: home, env: { XDG_CONFIG_HOME: home, ODRADEK_PROFILE: profile } });
}

async function succeed(line: string, input = "") {
  const { code, stdout, stderr } = await odradek(line, input);
  expect(code, `${line}\n${stderr}`).toBe(0);
  return { stdout, stderr };
}

beforeAll(async () => {
  home = fs.mkdtempSync(join(tmpdir(), "odradek-profiles-"));
  place = await freePlace();
  const flags = "--nodes 1 --secure --no-console --registry-port 0 --topic orders:1".split(" ");
  running = await up({ ...place, flags: [...place.flags, ...flags] });
  // A cluster file for the same cluster, with the client files where deploy would have put them.
  const ports = `{ registry: ${new URL(running.ready.registry).port} }`;
  fs.writeFileSync(join(home, "cluster.yaml"), `hosts: [127.0.0.1]\nsecurity: true\nregistry: true\nports: ${ports}\n`);
  fs.cpSync(join(place.directory, "clients"), join(home, "cluster-secrets"), { recursive: true });
  await succeed("profile create prod -f cluster.yaml --use");
});

afterAll(async () => {
  await running?.process.stop("SIGTERM");
  place.remove();
  fs.rmSync(home, { recursive: true });
});

test("a profile deletes nothing in another cluster than its own", async () => {
  await succeed("profile create moved -f cluster.yaml");
  await succeed("topics list --profile moved");
  const remembered = join(home, "odradek/profiles/moved.cluster-id");
  expect(fs.readFileSync(remembered, "utf8")).toMatch(/^[\w-]{22}\n$/);
  fs.writeFileSync(remembered, "former\n");
  for (const line of ["topics delete orders", "status", "consume orders --to-end"]) {
    const { code, stdout, stderr } = await odradek(`${line} --profile moved`);
    expect([code, stdout + stderr]).toEqual([1, expect.stringContaining("odradek profile accept moved")]);
  }
  const token = "a-token-for-this-test";
  const env = { XDG_CONFIG_HOME: home, ODRADEK_CONSOLE_TOKEN: token };
  const served = new ServerProcess(ODRADEK, "console --profile moved --port 0".split(" "), { env });
  onTestFinished(async () => void (await served.stop("SIGTERM")));
  const url = () => /http:\S+/.exec(served.output)?.[0];
  await eventually("the console listens", () => url() !== undefined);
  const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
  const deletion = await fetch(`${url()}/api/topics/orders`, { method: "DELETE", headers, body: "{}" });
  expect(await deletion.text()).toContain("odradek profile accept moved");
  await succeed("profile accept moved");
  expect((await succeed("topics list --profile moved")).stdout).toContain("orders");
});

test("the developer's own profile does not apply to tests", () => {
  expect(process.env["ODRADEK_PROFILE"]).toBe("none");
});

test("a profile logs in to the brokers and the registry, and destructive commands name it", async () => {
  fs.writeFileSync(join(home, "note.avsc"), '"long"');
  await succeed("topics create notes -p 1 -r 1");
  await succeed("schemas register notes-value note.avsc");
  expect(await succeed("produce notes", "spool\n")).toMatchObject({ stdout: "" });
  expect(await succeed("consume notes --from-beginning --max 1")).toEqual({ stdout: "spool\n", stderr: "" });
  expect((await succeed("status")).stdout).toContain("up, controller");
  expect((await succeed("schemas delete notes-value")).stderr).toMatch(/^registry: https:\S+ \(profile prod\)\n$/);
  expect(await succeed("topics delete notes")).toEqual({
    stdout: "deleted topic notes\n",
    stderr: `cluster: ${running.ready.kafka[0]} (profile prod)\n`,
  });
  expect((await succeed(`topics delete other --if-exists --dir ${place.directory}`)).stderr).toBe(
    `cluster: ${running.ready.kafka[0]} (in ${place.directory})\n`,
  );
});

test("another user's profile has only that user's rights, and describe does without the sizes", async () => {
  await succeed("users create alice", "hunter2\n");
  await succeed("acls add --principal alice --topic orders --operation Describe --operation DescribeConfigs");
  await succeed("profile create alice -f cluster.yaml --user alice", "hunter2\n");
  expect((await succeed("profile show alice")).stdout).not.toContain("admin");
  await expect
    .poll(() => succeed("topics describe orders --offsets --profile alice"), { timeout: 20_000 })
    .toEqual({ stdout: expect.stringMatching(/ 0 +0 +-\n$/), stderr: "" });
});

test("a missing profile stops the commands that would use it, and no others", async () => {
  for (const line of ["topics list", "schemas list", "zk ls /"])
    expect((await odradek(line, "", "gone")).stderr).toMatch(/profile "?gone/);
  for (const line of ["down", "backup nothing --check", "set-aside restore nothing --in-place"])
    expect((await odradek(line, "", "gone")).stderr).not.toContain("gone");
});
