import { expect, test } from "vitest";
import { World } from "../../host/sim/world.ts";
import { must } from "../../lib/assert.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import { DynamicFiles, rewriteStatic } from "./dynamic-files.ts";
import { formatEnsemble, parseEnsemble } from "./ensemble.ts";
import { loadMemberConfig } from "./load.ts";

const ensemble = must(parseEnsemble("server.1=a:1:2;3\nserver.2=b:1:2\nversion=100000005"), "config");
const [self, other] = [must(ensemble.members[0], "member"), must(ensemble.members[1], "member")];
const POINTER = "dynamicConfigFile=/c/z.dynamic.5";

const rewritten = (bytes: Buffer, member = self): string =>
  rewriteStatic(bytes, { ensemble, self: member, dynamicPath: "/c/z.dynamic.5" }).toString("latin1");

test.each([
  [
    "comments and order",
    "# server.1 \\\nb=2\nserver.1=a:1:2\nclientPort 3\n\na=\xe9",
    `# server.1 \\\nb=2\n\na=\xe9\n${POINTER}\n`,
  ],
  ["CRLF", "a=1\r\ngroup.1=1:\\\r\n  2\r\nb=\\\r\n server.1\r\n", `a=1\r\nb=\\\r\n server.1\r\n${POINTER}\r\n`],
  ["a byte order mark", "\xef\xbb\xbfserver.1=a:1:2\na=1\n", `a=1\n${POINTER}\n`],
  ["repeated keys", "dynamicConfigFile=/x\na=1\ndynamicConfigFile=/y\n", `a=1\n${POINTER}\n`],
  ["a backslash at its end", "a=1\\", `a=1\\\n\n${POINTER}\n`],
])("rewrites a config file with %s", (_what, before, after) => {
  expect(rewritten(Buffer.from(before, "latin1"))).toBe(after);
});

test("rewrites a UTF-16 file as ASCII", () => {
  expect(rewritten(Buffer.from("\ufeffa=\u0142\nserver.1=a:1:2\n", "utf16le"))).toBe(`a=\\u0142\n${POINTER}\n`);
});

test("keeps the addresses that the new config does not have", () => {
  const file = Buffer.from("clientPort=9\n");
  expect(rewritten(file, other)).toBe(`clientPort=9\n${POINTER}\n`);
  expect(rewritten(file, { ...self, id: 7, clientAddress: { host: "a", port: 3 } })).toBe(
    `${POINTER}\nodradek.nonMemberAddress=a:1:2:participant;a:3\nclientPort=3\nclientPortAddress=a\n`,
  );
});

test("a power failure at any step of an activation leaves the new config committed or pending", async () => {
  const old = { ...ensemble, members: [self, { ...other, id: 3 }], version: 0x100000000 };
  const outcomes = new Set<string>();
  for (let steps = 0, isDone = false; !isDone; steps++) {
    const world = new World({ seed: steps, expected: () => false });
    const node = world.addNode("a");
    const { disk } = node.host;
    const files = new DynamicFiles(disk, "/z");
    await world.settle(replaceTextFile(disk, "/", "z", "dataDir=/\ninitLimit=1\nsyncLimit=1\nreconfigEnabled=true"));
    await world.settle(replaceTextFile(disk, "/", "myid", "1"));
    await world.settle(files.writeCommitted(old, self));
    await world.settle(files.writeNext(ensemble));
    let left = steps;
    node.disk.inject = () => (left-- > 0 ? undefined : "EIO");
    const activation = files.writeCommitted(ensemble, self).then(() => files.writeNext(undefined));
    isDone = await world.settle(
      activation.then(
        () => true,
        () => false,
      ),
    );
    node.disk.inject = undefined;
    node.powerLoss();
    node.start();
    const { config } = await world.settle(loadMemberConfig(node.host.disk, "/z"));
    expect(formatEnsemble(config.nextEnsemble ?? config.ensemble)).toBe(formatEnsemble(ensemble));
    outcomes.add(config.nextEnsemble === undefined ? "committed" : "pending");
  }
  expect([...outcomes]).toEqual(["pending", "committed"]);
});
