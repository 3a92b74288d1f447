import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { BrokerEndpoint } from "../../client/connection/controller-link.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { requestControlledShutdown } from "./controlled-shutdown.ts";

const BACKOFF_MS = 500;
const TIMEOUT_MS = 1000;

type Response = { readonly errorCode: number; readonly remaining?: readonly string[] } | "silence" | "no controller";

const DONE: Response = { errorCode: ErrorCode.NONE };

/** Runs a controlled shutdown against scripted responses, one per attempt. The last one repeats. */
async function run(responses: readonly Response[], attempts = 3) {
  const world = new World({ seed: 5, timerLateMsMax: 0, clockDriftPpmMax: 0 });
  const node = world.addNode("one");
  const { host } = node;
  const requested: string[] = [];
  let looked = 0;
  let epoch = 40;
  let open = 0;
  const next = (): Response => responses[Math.min(looked - 1, responses.length - 1)] ?? DONE;
  const outcome = await world.settle(
    requestControlledShutdown({
      host,
      brokerId: 3,
      brokerEpoch: () => epoch++,
      endpoint: (): BrokerEndpoint | undefined => {
        looked += 1;
        return next() === "no controller" ? undefined : { id: looked, host: "kafka", port: 9092 };
      },
      open: (endpoint) => {
        open += 1;
        return {
          send: (api, version, request) => {
            requested.push(`${api.name} ${version} to ${endpoint.id}: ${JSON.stringify(request)}`);
            const response = next();
            return new Promise((resolve, reject) => {
              if (response === "silence" || response === "no controller")
                host.timers.after(TIMEOUT_MS, () => reject(new OperationalError("REQUEST_TIMED_OUT", "no answer")));
              else
                resolve({
                  errorCode: response.errorCode,
                  remainingPartitions: (response.remaining ?? []).map((topicName) => ({
                    topicName,
                    partitionIndex: 0,
                  })),
                } as never);
            });
          },
          close: () => {
            open -= 1;
          },
        };
      },
      watchProgress: () => () => undefined,
      hasLiveFollower: (topic) => topic !== "alone",
      attempts,
      backoffMs: BACKOFF_MS,
    }),
  );
  expect(open).toBe(0);
  return { outcome, requested, tookMs: world.nowMs, log: node.log.lines().join("\n") };
}

test("succeeds on the first response without remaining partitions", async () => {
  const { outcome, requested, tookMs, log } = await run([DONE]);
  expect([outcome, requested, tookMs]).toEqual([
    true,
    ['ControlledShutdown 3 to 1: {"brokerId":3,"brokerEpoch":40}'],
    0,
  ]);
  expect(log).toContain("Controlled shutdown succeeded");
});

test("retries with the current epoch and controller after remaining partitions, a stale epoch or NOT_CONTROLLER", async () => {
  for (const response of [
    { errorCode: ErrorCode.NONE, remaining: ["a"] },
    { errorCode: ErrorCode.STALE_BROKER_EPOCH },
    { errorCode: ErrorCode.STALE_CONTROLLER_EPOCH },
  ] as const) {
    const { outcome, requested, tookMs } = await run([response, DONE]);
    expect([outcome, tookMs]).toEqual([true, BACKOFF_MS]);
    expect(requested[1]).toBe('ControlledShutdown 3 to 2: {"brokerId":3,"brokerEpoch":41}');
  }
});

test("logs the remaining partitions after the last attempt, without a further backoff", async () => {
  const { outcome, requested, tookMs, log } = await run([{ errorCode: ErrorCode.NONE, remaining: ["a", "b"] }]);
  expect([outcome, requested.length, tookMs]).toEqual([false, 3, 2 * BACKOFF_MS]);
  expect(log).toContain("Controlled shutdown failed");
  expect(log).toContain("a-0");
  expect(log).toContain("b-0");
});

test("does not retry if no remaining partition has a live follower", async () => {
  const { outcome, tookMs, log } = await run([{ errorCode: ErrorCode.NONE, remaining: ["alone"] }]);
  expect([outcome, tookMs]).toEqual([false, 0]);
  expect(log).toContain("no replica on another live broker");
  expect((await run([{ errorCode: ErrorCode.NONE, remaining: ["alone", "a"] }, DONE])).outcome).toBe(true);
});

test("takes no longer than the timeouts and backoffs if no controller responds", async () => {
  expect(await run(["silence"])).toMatchObject({ outcome: false, tookMs: 3 * TIMEOUT_MS + 2 * BACKOFF_MS });
  expect(await run(["no controller"])).toMatchObject({ outcome: false, requested: [], tookMs: 2 * BACKOFF_MS });
  expect(await run(["silence", "no controller", DONE])).toMatchObject({
    outcome: true,
    tookMs: TIMEOUT_MS + 2 * BACKOFF_MS,
  });
});
