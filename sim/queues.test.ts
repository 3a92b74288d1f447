// @tier full
import { expect, onTestFinished, test, vi } from "vitest";
import { runQueues } from "./queues.ts";
import { FaultInjector } from "./fault-plan.ts";
import { QueueProducers } from "./queues/producers.ts";

const INCIDENTS = ["stall", "renew", "forget", "disconnect", "close", "die"];
const TOPIC_EVENTS = ["aborted", "deleted records", "recreated"];
const RECORD_EVENTS = ["polled", "redelivered", "abandoned", "gap", "dead letter"];
const CONFIRMED = ["accept NONE", "release NONE", "reject NONE", "renew NONE"];
const REFUSED = ["accept INVALID_RECORD_STATE", "accept NOT_LEADER_OR_FOLLOWER", "accept SHARE_SESSION_NOT_FOUND"];

test("a few seeds reach every incident and every outcome of an acknowledgement", async () => {
  const seen = new Set<string>();
  for (const seed of ["1", "2", "3", "4", "5", "6"]) {
    const { counts } = await runQueues(seed);
    expect(counts["delivered"]).toBeGreaterThan(500);
    for (const what of Object.keys(counts)) seen.add(what);
  }
  const expected = [INCIDENTS, TOPIC_EVENTS, RECORD_EVENTS, CONFIRMED, REFUSED].flat();
  expect(expected.filter((what) => !seen.has(what))).toEqual([]);
});

test("a seed repeats exactly", async () => {
  expect(await runQueues("7")).toEqual(await runQueues("7"));
});

test("a run without faults and records fails", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(FaultInjector.prototype, "schedule").mockReturnValue();
  vi.spyOn(QueueProducers.prototype, "start").mockReturnValue();
  await expect(runQueues("2")).rejects.toThrow("it had no deliveries, no accepted records, no faults");
});
