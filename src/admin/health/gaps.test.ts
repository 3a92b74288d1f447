import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { ScriptedCluster, topicLedBy } from "../../../test/support/simulated/scripted-cluster.ts";
import { doctor } from "../../cli/odradek/health/doctor.ts";
import { status } from "../../cli/odradek/health/status.ts";
import { Checkup } from "../../console/monitor/checkup.ts";
import { never } from "../../host/sim/life.ts";
import { apis } from "../../kafka/protocol/apis.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";

const TOPIC_RESOURCE = 2;

/** Three healthy brokers, which answer a request for topics' configs with `code`, or else never. */
async function cluster(code: number | undefined) {
  const scripted = await ScriptedCluster.start(3);
  const keys: (readonly string[] | null)[] = [];
  scripted.topics = [topicLedBy("t", [1])];
  scripted.every(apis.describeLogDirs, () => ({ results: [] }));
  scripted.every(apis.describeConfigs, ({ resources }) => {
    for (const { configurationKeys } of resources) keys.push(configurationKeys);
    const errorCode = resources[0]?.resourceType === TOPIC_RESOURCE ? code : ErrorCode.NONE;
    if (errorCode === undefined) return never();
    return { results: resources.map((resource) => ({ ...resource, errorCode, errorMessage: null, configs: [] })) };
  });
  const run = async (command: typeof doctor, json = false) => {
    const io = new PrintedIo(scripted.clientNode.host);
    const exit = await scripted.world.settle(command({ dir: "/nowhere", timeout: 300, bootstrap: "kafka1", json }, io));
    return { exit, stdout: io.stdout, stderr: io.stderr };
  };
  return { scripted, keys, run };
}

test("doctor and status ask only for the configs that they need", async () => {
  const { keys, run } = await cluster(ErrorCode.NONE);
  expect(await run(doctor)).toMatchObject({ exit: 0, stdout: expect.stringContaining("No problems") });
  expect(await run(status)).toMatchObject({ exit: 0, stderr: "" });
  expect(keys.length).toBeGreaterThan(0);
  expect(keys).not.toContain(null);
});

test.each([undefined, ErrorCode.UNKNOWN_SERVER_ERROR])("a check whose request fails (%s) says so", async (code) => {
  const { scripted, run } = await cluster(code);
  const { exit, stdout } = await run(doctor);
  expect(stdout).not.toMatch(/No problems|ok +Replication settings/);
  expect([exit, stdout]).toEqual([0, expect.stringContaining("2 checks did not finish")]);
  const told = await run(status, true);
  expect(JSON.parse(told.stdout)).toMatchObject({ healthy: true, unchecked: [{ part: "topic-configs" }] });
  expect(told.stderr).toContain("the topics' configs could not be read");

  const checkup = new Checkup(scripted.clientNode.host, { bootstrap: [{ host: "kafka1", port: 9092 }] });
  const sample = { brokers: [], members: [], partitions: [], fullBrokers: [], controller: 1 };
  const { findings } = await scripted.world.settle(checkup.resultFor(sample as never));
  expect(findings.map((finding) => finding.code)).toContain("check-unfinished");
});

test("what this user may not read is skipped, without a finding", async () => {
  const { run } = await cluster(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  const { stdout } = await run(doctor, true);
  expect(JSON.parse(stdout).skipped).toContainEqual({ check: "topic-configs", reason: expect.any(String) });
  expect(stdout).not.toContain("check-unfinished");
});

test("without the list of partitions, doctor and status fail and say why", async () => {
  const { scripted, run } = await cluster(ErrorCode.NONE);
  const brokers = [1, 2, 3].map((nodeId) => ({ nodeId, host: `kafka${nodeId}`, port: 9092 }));
  scripted.every(apis.metadata, ({ topics }) => (topics === null ? never() : { brokers, controllerId: 1, topics: [] }));
  expect(await run(doctor)).toMatchObject({ exit: 1, stdout: expect.stringContaining("the list of partitions") });
  expect(await run(status)).toMatchObject({ exit: 1, stdout: expect.stringContaining("partitions: unknown") });
});
