// @isolated
import { expect, test } from "vitest";
import { World } from "../../host/sim/world.ts";
import { whenReady } from "./readiness.ts";

test("reports unreachable brokers once and keeps waiting", async () => {
  const world = new World({ seed: 1 });
  const { host } = world.addNode("here");
  const stopping = new AbortController();
  const told: string[] = [];
  const ready = whenReady(
    host,
    { bootstrap: [{ host: "elsewhere", port: 9092 }], security: undefined },
    stopping.signal,
    ({ message }) => void told.push(message),
  );
  await world.run({ forMs: 5000 });
  expect(told).toEqual([]);
  await world.run({ forMs: 55_000 });
  expect(told).toEqual([expect.stringContaining("elsewhere:9092")]);
  stopping.abort();
  expect(await world.settle(ready)).toBeUndefined();
});
