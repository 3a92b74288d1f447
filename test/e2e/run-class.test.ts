import { copyFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, expect, test } from "vitest";
import { heapOption } from "../../src/host/memory.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

const SCRIPT = resolve(import.meta.dirname, "../../bin/kafka-run-class.sh");
const directory = temporaryDirectory();
afterAll(() => directory.remove());

test("runs a tool by its class, and lists the classes when given another", async () => {
  const [known, unknown, none] = await Promise.all([
    run(SCRIPT, ["kafka.admin.TopicCommand", "--help"]),
    run(SCRIPT, ["kafka.tools.JmxTool"]),
    run(SCRIPT, []),
  ]);
  expect(known).toMatchObject({ code: 0, stdout: expect.stringContaining("kafka-topics.sh") });
  expect(unknown).toMatchObject({ code: 1, stdout: "" });
  expect(unknown.stderr).toMatch(/can't run kafka\.tools\.JmxTool, .*\n {2}kafka\.tools\.DumpLogSegments\n/s);
  expect(none).toMatchObject({ code: 1, stdout: expect.stringMatching(/^USAGE: /) });
});

test.each([
  ["before the class", (path) => [["-Xmx1g", "-cp", "a.jar", `-Djavax.net.ssl.trustStore=${path}`], {}]],
  ["in JAVA_TOOL_OPTIONS", (path) => [[], { JAVA_TOOL_OPTIONS: `-Djavax.net.ssl.trustStore="${path}"` }]],
  ["in a file", () => [[], { KAFKA_OPTS: `-Xmx1g @${join(directory.path, "jvm.options")}` }]],
])("takes a Java option %s", async (_where, given) => {
  const [store, config] = [join(directory.path, "Ann's #1 store"), join(directory.path, "client.properties")];
  writeFileSync(store, "not a store");
  writeFileSync(config, "security.protocol=SSL\n");
  const lines = `-Djavax.net.ssl.trustStore="${store}" # it's this one\n#-Djavax.net.ssl.trustStore=/other\n`;
  writeFileSync(join(directory.path, "jvm.options"), lines);
  const [options, env] = given(store);
  const args = ["kafka.admin.TopicCommand", "--bootstrap-server", "127.0.0.1:1", "--command-config", config, "--list"];
  const { stdout, stderr } = await run(SCRIPT, [...options, ...args], { env: { ...process.env, ...env } });
  expect(stdout + stderr).toContain(`(${store}): the content is not PEM`);
});

test.each([
  ["-daemon -name b1 -loggc kafka.Kafka s.properties", "kafka-server-start.sh|-name b1|-daemon|s.properties|"],
  ["org.apache.zookeeper.server.quorum.QuorumPeerMain z.cfg", "zookeeper-server-start.sh||z.cfg|"],
  ["org.apache.zookeeper.ZooKeeperMain -server z:1 ls /a_b", "zookeeper-shell.sh||z:1|ls|/a b|"],
  ["org.apache.zookeeper.ZooKeeperMain", "zookeeper-shell.sh||localhost:2181|"],
])("passes on the arguments of %s", async (line, expected) => {
  copyFileSync(SCRIPT, join(directory.path, "kafka-run-class.sh"));
  const echo = `#!/bin/sh\nprintf '%s|' "\${0##*/}" "\${EXTRA_ARGS:-}" "$@"\n`;
  writeFileSync(join(directory.path, expected.split("|")[0] ?? ""), echo, { mode: 0o755 });
  const args = line.split(" ").map((word) => word.replace("_", " "));
  expect((await run(join(directory.path, "kafka-run-class.sh"), args)).stdout).toBe(expected);
});

test.each([
  ["1.5 GiB", heapOption({ ODRADEK_MEMORY: "1536m" })],
  ["much", ""],
  ["", ""],
])("the launchers turn ODRADEK_MEMORY=%j into %j", async (ODRADEK_MEMORY, option) => {
  const script = 'base=$0; . "$base/bin/heap-option"; printf %s "$heap"';
  const env = { ...process.env, ODRADEK_MEMORY };
  expect(await run("sh", ["-euc", script, resolve(SCRIPT, "../..")], { env })).toMatchObject({
    code: 0,
    stdout: option,
    stderr: "",
  });
});
