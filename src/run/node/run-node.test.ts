import { once } from "node:events";
import { expect, test } from "vitest";
import { UsageError } from "../../lib/error.ts";
import { runNode } from "./run-node.ts";

function nodeWith(startBroker = async (_signal) => undefined, stopBroker = () => undefined) {
  const events = [];
  const node = runNode({
    member: async () => ({ close: async () => void events.push("member stopped") }),
    async broker(_, signal) {
      events.push("broker starting");
      await startBroker(signal);
      return { stop: async ({ handOver }) => (events.push(`broker stopped, ${handOver}`), stopBroker()) };
    },
  });
  return { node, events };
}

test("stops the broker before the member, and each once", async () => {
  const { node, events } = nodeWith();
  await node.broker;
  await node.stopBroker(true);
  expect(events).toEqual(["broker starting", "broker stopped, true"]);
  await Promise.all([node.stop(false), node.stop(false)]);
  expect(events.slice(2)).toEqual(["member stopped"]);
});

test("passes on a stop that comes while the member starts", async () => {
  const { node, events } = nodeWith(async (signal) => signal.throwIfAborted());
  await node.stop(true);
  expect(events).toEqual(["broker starting", "member stopped"]);
});

test("interrupts a broker's start, and keeps the member for the other brokers", async () => {
  const { node, events } = nodeWith((signal) => once(signal, "abort").then(() => signal.throwIfAborted()));
  await node.member;
  await node.stopBroker(true);
  expect(events).toEqual(["broker starting"]);
});

test("stops the member of a broker that fails to start or to stop", async () => {
  const failure = () => Promise.reject(new UsageError("failed"));
  const [first, second] = [nodeWith(failure), nodeWith(undefined, failure)];
  await expect(first.node.broker).rejects.toThrow("failed");
  await first.node.stop(false);
  await expect(second.node.stop(false)).rejects.toThrow("failed");
  expect([first.events.at(-1), second.events.at(-1)]).toEqual(["member stopped", "member stopped"]);
});
