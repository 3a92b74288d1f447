import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Backlog } from "./backlog.ts";
import type { ControlRequest } from "./effects.ts";
import { duringDelete } from "./request-batch.ts";

const header = { controllerId: 1, controllerEpoch: 3, brokerEpoch: 9, ungroupedPartitionStates: [] };
const stateOf = (leader: number, leaderEpoch: number) => ({
  partitionIndex: 0,
  controllerEpoch: 3,
  leader,
  leaderEpoch,
  isr: [],
  zkVersion: 0,
  replicas: [],
});

function role(topicName: string, epoch: number): ControlRequest {
  const topicStates = [{ topicName, partitionStates: [stateOf(1, epoch)] }];
  return { api: "leaderAndIsr", body: { ...header, topicStates, liveLeaders: [] } };
}

function metadata(topicName: string, leader: number, epoch: number): ControlRequest {
  const topicStates = [{ topicName, partitionStates: [stateOf(leader, epoch)] }];
  return { api: "updateMetadata", body: { ...header, topicStates, liveBrokers: [{ id: epoch, rack: null }] } };
}

function stop(topicName: string, leaderEpoch: number, deletePartition: boolean): ControlRequest {
  const topicStates = [{ topicName, partitionStates: [{ partitionIndex: 0, leaderEpoch, deletePartition }] }];
  return {
    api: "stopReplica",
    body: { ...header, deletePartitions: false, ungroupedPartitions: [], topics: [], topicStates },
  };
}

/** Applies requests by a broker's rules. It starts with a log and committed offsets of the topics `a` and `b`. */
function outcomeOf(requests: readonly ControlRequest[]) {
  const replicas = new Map(["a", "b"].map((topic) => [topic, { epoch: 5, isRunning: true, hasOldLog: true }]));
  const epochs = new Map(["a", "b"].map((topic) => [topic, 5]));
  const offsets = new Set(["a", "b"]);
  let live: unknown;
  for (const { api, body } of requests) {
    if (api === "updateMetadata") live = body.liveBrokers;
    for (const { topicName, partitionStates } of body.topicStates) {
      for (const state of partitionStates) {
        const [replica, epoch] = [replicas.get(topicName), state.leaderEpoch ?? -1];
        const isNewer = epoch < 0 || epoch > (replica?.epoch ?? -1);
        if ("deletePartition" in state) {
          if (isNewer && state.deletePartition) replicas.delete(topicName);
          else if (isNewer && replica !== undefined) replica.isRunning = false;
        } else if (api === "leaderAndIsr") {
          if (isNewer) replicas.set(topicName, { epoch, isRunning: true, hasOldLog: replica?.hasOldLog === true });
        } else if (state.leader === duringDelete) {
          epochs.delete(topicName);
          offsets.delete(topicName);
        } else epochs.set(topicName, epoch);
      }
    }
  }
  return { replicas, epochs, offsets, live };
}

const change = fc.tuple(fc.constantFrom("a", "b", "c"), fc.constantFrom("assign", "stop", "moveAway", "delete"));

test("leaves a broker in the same state as the requests that it merges", async () => {
  await fc.assert(
    fc.property(fc.array(change, { minLength: 1, maxLength: 30, size: "max" }), (changes) => {
      const topics = new Map(["a", "b"].map((topic) => [topic, 5]));
      const backlog = new Backlog(topics);
      const requests: ControlRequest[] = [];
      const send = (request: ControlRequest): void => {
        requests.push(request);
        backlog.add(request);
      };
      for (const [topic, kind] of changes) {
        const epoch = (topics.get(topic) ?? -1) + 1;
        topics.set(topic, epoch);
        send(kind === "assign" ? role(topic, epoch) : stop(topic, epoch, kind !== "stop"));
        send(metadata(topic, kind === "delete" ? duringDelete : 1, epoch));
        if (kind === "delete") topics.delete(topic);
      }
      expect(backlog.requests().length).toBeLessThanOrEqual(5);
      expect(outcomeOf(backlog.requests())).toEqual(outcomeOf(requests));
    }),
    { numRuns: 500 },
  );
});

test("keeps nothing of topics that came and went", () => {
  const topics = new Map([["old", 0]]);
  const backlog = new Backlog(topics);
  for (const topic of ["old", ...Array.from({ length: 100 }, (_, index) => `new-${index}`)]) {
    topics.set(topic, 0);
    backlog.add(metadata(topic, 2, 0));
    backlog.add(metadata(topic, duringDelete, 0));
    topics.delete(topic);
  }
  expect(backlog.requests()).toEqual([metadata("old", duringDelete, 0)]);
});

test("sends the request that a topic's deletion waits for, not that of an earlier move", () => {
  const backlog = new Backlog(new Map([["a", 0]]));
  for (const request of [stop("a", 7, true), role("a", 8), stop("a", duringDelete, true)]) backlog.add(request);
  expect(backlog.requests()).toEqual([stop("a", duringDelete, true)]);
});
