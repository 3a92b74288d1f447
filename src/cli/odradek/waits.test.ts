// @tier release
import { Command } from "commander";
import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { PrintedToolIo } from "../../../test/support/commands/tool-io.ts";
import { ScriptedCluster, topicLedBy } from "../../../test/support/simulated/scripted-cluster.ts";
import { sleep } from "../../host/wait.ts";
import { errorReply } from "../../kafka/network/error-response.ts";
import { apis } from "../../kafka/protocol/apis.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { addConsume } from "./data/consume.ts";
import { addGroups } from "./data/groups.ts";
import { addProduce } from "./data/produce.ts";
import { addTopics } from "./data/topics.ts";
import { addTransactions } from "./data/transactions.ts";

const TIMEOUT_MS = 3000;
const GROUPS = Array.from({ length: 2001 }, (_, index) => `g${index}`);

async function setUp() {
  const cluster = await ScriptedCluster.start(1);
  const { host } = cluster.clientNode;
  cluster.topics = [topicLedBy("t", [1, 1])];
  cluster.serve(apis.findCoordinator, 0, 3);
  cluster.every(apis.findCoordinator, () => ({
    errorCode: 0,
    errorMessage: null,
    nodeId: 1,
    host: "kafka1",
    port: 9092,
    coordinators: [],
  }));
  cluster.every(apis.initProducerId, () => ({ errorCode: 0, producerId: 1, producerEpoch: 0 }));
  cluster.every(apis.listGroups, () => ({
    errorCode: 0,
    groups: GROUPS.map((groupId) => ({ groupId, protocolType: "", groupState: "Empty", groupType: "classic" })),
  }));
  const respond = (api, code) =>
    cluster.every(apis[api], (request, { apiVersion }) => errorReply(apis[api], request, apiVersion, code()));

  /** Each line is a batch of its own. */
  async function* lines(count) {
    for (let sent = 0; sent < count; sent++) {
      yield Buffer.from(`${"x".repeat(70_000)}\n`);
      await sleep(host.timers, 300);
    }
  }
  const odradek = async (line, lineCount = Infinity) => {
    const io = new PrintedIo(host);
    const { output, interrupt } = new PrintedToolIo(host);
    Object.assign(io, { output, interrupt, input: lines(lineCount) });
    let code = 1;
    const program = new Command().exitOverride();
    for (const add of [addConsume, addGroups, addProduce, addTopics, addTransactions])
      add(program, "/nowhere", async (command) => void (code = await command(io)));
    const words =
      `${line.replace("MANY", GROUPS.slice(0, 201).join(" "))} --bootstrap kafka1 --timeout ${TIMEOUT_MS}`.split(" ");
    const startMs = host.clock.monotonicMs();
    await cluster.world.settle(program.parseAsync(words, { from: "user" }).catch((error) => io.err(error.message)));
    const printed = io.stderr.split("\n");
    const waits = printed.filter((one) => one.startsWith("retrying"));
    return { code, waits, rest: printed.slice(waits.length).join("\n"), tookMs: host.clock.monotonicMs() - startMs };
  };
  return { cluster, respond, odradek };
}

const noLeader = { topics: [topicLedBy("t", [-1, -1])] };

test.each([
  ["produce t", "COORDINATOR_LOAD_IN_PROGRESS", "initProducerId"],
  ["produce t --transactional-id x", "COORDINATOR_LOAD_IN_PROGRESS", "initProducerId"],
  ["produce t --transactional-id x", "COORDINATOR_NOT_AVAILABLE", "findCoordinator"],
  ["produce t", "NOT_ENOUGH_REPLICAS", "produce"],
  ["produce t --acks 1 --sync", "KAFKA_STORAGE_ERROR", "produce"],
  ["produce t", "LEADER_NOT_AVAILABLE", noLeader],
  ["produce t", "UNKNOWN_TOPIC_OR_PARTITION", { topics: [] }],
  ["topics create u", "NOT_CONTROLLER", "createTopics"],
  ["topics create u", "no active controller", { controllerId: -1 }],
  ["groups list", "COORDINATOR_LOAD_IN_PROGRESS", "listGroups"],
  ["groups describe g", "COORDINATOR_NOT_AVAILABLE", "findCoordinator"],
  ["groups describe MANY", "COORDINATOR_LOAD_IN_PROGRESS", "describeGroups"],
  ["groups delete g", "NOT_COORDINATOR", "deleteGroups"],
  ["groups delete --regex g.*", "COORDINATOR_LOAD_IN_PROGRESS", "deleteGroups"],
  ["transactions list", "COORDINATOR_LOAD_IN_PROGRESS", "listTransactions"],
  ["consume t --raw --group g", "COORDINATOR_NOT_AVAILABLE", "findCoordinator"],
  ["consume t --raw --partition 0 --offset 0", "LEADER_NOT_AVAILABLE", noLeader],
])("%s says once that it waits for %s, and ends in time", async (line, cause, fault) => {
  const { cluster, respond, odradek } = await setUp();
  if (typeof fault === "string") respond(fault, () => ErrorCode[cause]);
  else Object.assign(cluster, fault);
  const { code, waits, rest, tookMs } = await odradek(line);
  expect({ code, waits, rest }).toEqual({
    code: 1,
    waits: [expect.stringContaining(cause)],
    rest: expect.stringContaining(cause),
  });
  expect(Math.abs(tookMs - TIMEOUT_MS)).toBeLessThan(500);
});

test.each([
  ["produce t --sync", "produce", ErrorCode.NOT_ENOUGH_REPLICAS, 6],
  ["groups delete --regex g.*", "deleteGroups", ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, 15],
])("%s outlasts its timeout in silence while it makes progress", async (line, api, error, attempts) => {
  const { respond, odradek } = await setUp();
  let requests = 0;
  respond(api, () => (++requests % attempts === 0 ? ErrorCode.NONE : error));
  const result = await odradek(line, 3);
  expect(result).toMatchObject({ code: 0, waits: [] });
  expect(result.tookMs).toBeGreaterThan(TIMEOUT_MS);
});
