// @isolated
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { PassThrough } from "node:stream";
import { afterAll, expect, test, vi } from "vitest";
import { parseClusterFile } from "../../../run/deploy/cluster-file/load.ts";
import { init } from "./init.ts";

const directory = mkdtempSync(join(tmpdir(), "odradek-init-"));
afterAll(() => rmSync(directory, { recursive: true }));
const key = join(directory, "my key");
writeFileSync(key, "");
const io = { out() {}, err() {}, data() {} };
const read = (file) => parseClusterFile(readFileSync(file, "utf8"), file);

test("writes the file from the options, and replaces one only if forced", async () => {
  const file = join(directory, "flags.yaml");
  expect(await init({ file, hosts: "a, b,c", sshUser: "me", sshKey: relative(".", key) }, io, undefined)).toBe(0);
  expect(read(file)).toMatchObject({
    nodes: [{ address: "a" }, { address: "b" }, { address: "c" }],
    ssh: { user: "me", key },
    security: true,
  });
  await expect(init({ file, hosts: "d" }, io, undefined)).rejects.toThrow("replace it with --force");
  expect(read(file).nodes).toHaveLength(3);
  await init({ file, hosts: "d", force: true, open: true }, io, undefined);
  expect(read(file)).toMatchObject({ nodes: { length: 1 }, security: false });
});

test("writes racks, a host without a broker, and four replicas for two rooms", async () => {
  const file = join(directory, "rooms.yaml");
  await init({ file, hosts: "a,b,c,d,e", racks: "机房 #1,机房 #1, no,no,x: y", zookeeperOnly: "e" }, io, undefined);
  expect(read(file).nodes.map(({ rack, brokers, isMember }) => `${rack} ${brokers} ${isMember}`)).toEqual([
    "机房 #1 1 true",
    "机房 #1 1 false",
    "no 1 true",
    "no 1 false",
    "x: y 0 true",
  ]);
  await init({ file, hosts: "a,b,c,d", racks: "x,x,y,y", force: true }, io, undefined);
  expect(read(file).replicas).toBe(4);
});

test("warns of two spellings of a rack, and writes them as they are", async () => {
  const [file, err] = [join(directory, "spellings.yaml"), vi.fn()];
  expect(await init({ file, hosts: "a,b,c", racks: "North,north,south" }, { ...io, err }, undefined)).toBe(0);
  expect(err.mock.calls).toEqual([[expect.stringContaining('The racks "North", "north" differ only by case')]]);
  expect(read(file).nodes.map(({ rack }) => rack)).toEqual(["North", "north", "south"]);
});

test.each([
  [{ hosts: "a,b", racks: "x" }, "--racks: expected 2 names"],
  [{ hosts: "a,b", racks: "x," }, "on one line for b"],
  [{ hosts: "a,b", zookeeperOnly: "c" }, "c is not one of the servers"],
  [{ hosts: "a", zookeeperOnly: "a" }, "no server is left for a broker"],
  [{}, "there is no terminal to ask on"],
  [{ hosts: "a:22" }, "--hosts: a:22: expected a host name"],
  [{ hosts: "a，b" }, "it contains U+FF0C"],
  [{ hosts: "a,a" }, "a is listed twice"],
  [{ hosts: "a", sshKey: "nowhere" }, "--ssh-key: nowhere does not exist"],
  [{ hosts: "a", sshOption: ["-v"] }, "ssh.options: expected an option of ssh_config"],
])("refuses %j and writes nothing", async (options, message) => {
  const file = join(directory, "refused.yaml");
  await expect(init({ file, ...options }, io, undefined)).rejects.toThrow(message);
  expect(existsSync(file)).toBe(false);
});

test("asks without options, and again after a wrong answer", async () => {
  const file = join(directory, "asked.yaml");
  const [input, output] = [new PassThrough(), new PassThrough()];
  let shown = "";
  output.on("data", (chunk) => (shown += chunk));
  const done = init({ file }, io, { input, output });
  for (const [prompt, typed] of [
    ["Which servers?", "\r"],
    ["expected 1 to 100 servers", "a b c\r"],
    ["Which user", "me\r"],
    ["Which private key", "\r"],
    ["Secure the cluster", "\r"],
  ]) {
    await vi.waitFor(() => expect(shown).toContain(prompt), { interval: 5 });
    input.write(typed);
  }
  expect(await done).toBe(0);
  expect(read(file)).toMatchObject({ nodes: { length: 3 }, ssh: { user: "me", key: undefined }, security: true });
});
