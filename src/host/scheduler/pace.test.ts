import { expect, test } from "vitest";
import { SLICE_ITEMS } from "./pace.ts";
import { World } from "../sim/world.ts";

function setUp() {
  const world = new World({ seed: 1, expected: () => false });
  const { host } = world.addNode("server");
  const account = host.scheduler.account(() => undefined);
  return { world, host, paceOf: (client: string) => account.pace(undefined, client) };
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

test("a request that fits one slice finishes without a turn of the event loop", async () => {
  const pace = setUp().paceOf("a");
  expect(await pace.map(upTo(SLICE_ITEMS - 1), (n) => n)).toEqual(upTo(SLICE_ITEMS - 1));
  expect(pace.isLong).toBe(false);
});

test("clients take turns, and a client's oldest request finishes first", async () => {
  const { world, paceOf } = setUp();
  const slices: string[] = [];
  const request = async (client: string, name: string): Promise<void> => {
    const pace = paceOf(client);
    await pace.pause();
    await pace.map(upTo(3 * SLICE_ITEMS), (n) => n % SLICE_ITEMS === 0 && slices.push(name));
  };
  await world.settle(Promise.all([request("a", "a1"), request("a", "a2"), request("b", "b1")]));
  expect(slices.join(" ")).toBe("a1 b1 a1 b1 a1 b1 a2 a2 a2");
});

test("map keeps the order of results, limits the tasks that wait, and starts none after a failure", async () => {
  const { world, host, paceOf } = setUp();
  let [waiting, most, started] = [0, 0, 0];
  const task = async (n: number): Promise<number> => {
    started++;
    most = Math.max(most, ++waiting);
    await new Promise<void>((resolve) => void host.timers.after(10 - (n % 5), resolve));
    waiting--;
    if (n === 25) throw new Error("failed");
    return n;
  };
  expect(await world.settle(paceOf("a").map(upTo(20), task, 5))).toEqual(upTo(20));
  expect(most).toBe(5);
  started = 0;
  await expect(world.settle(paceOf("a").map(upTo(100), task, 5))).rejects.toThrow("failed");
  expect(started).toBe(30);
});

test("other work runs after each 500 items of a background job", async () => {
  const { world, host } = setUp();
  let done = 0;
  const seen = [];
  const look = () => seen.push(done) < 3 && host.timers.soon(look);
  host.timers.soon(look);
  await world.settle(host.scheduler.background().forEach(upTo(1600), () => void done++));
  expect([...seen, done]).toEqual([500, 1000, 1500, 1600]);
});
