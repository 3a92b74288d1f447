import { expect, test } from "vitest";
import { OperationalError } from "../lib/error.ts";
import type { Host } from "./host.ts";
import { listenWithRetry } from "./listen-with-retry.ts";
import { World } from "./sim/world.ts";

const world = new World({ seed: 1 });
const node = world.addNode("n1");

/** A host whose first `failures` binds fail with `code`. */
function starting(
  code: string,
  failures: number,
): Pick<Host, "net" | "clock" | "timers" | "log"> & { readonly warnings: string[] } {
  const { net, clock, timers, log } = node.host;
  const warnings: string[] = [];
  let binds = 0;
  return {
    warnings,
    clock,
    timers,
    log: { ...log, warn: (message) => warnings.push(message) },
    net: {
      connect: (options) => net.connect(options),
      listen: (options, accept) =>
        binds++ < failures ? Promise.reject(new OperationalError(code, "not now")) : net.listen(options, accept),
    },
  };
}

test.each(["EADDRNOTAVAIL", "ENOTFOUND", "EAI_AGAIN"])(
  "%s: retries every second until the address is available, and repeats its warning",
  async (code) => {
    const host = starting(code, 5);
    const beganMs = world.nowMs;
    const listener = await world.settle(listenWithRetry(host, { host: "n1", port: 2181 }, () => undefined));
    expect(listener.port).toBe(2181);
    expect(Math.round((world.nowMs - beganMs) / 1000)).toBe(5);
    expect(host.warnings).toHaveLength(2);
    await listener.close();
  },
);

test("gives up on an unavailable address after a minute, and on a port in use immediately", async () => {
  const beganMs = world.nowMs;
  await expect(
    world.settle(listenWithRetry(starting("EADDRINUSE", 1), { port: 2181 }, () => undefined)),
  ).rejects.toMatchObject({ code: "EADDRINUSE" });
  expect(world.nowMs - beganMs).toBeLessThan(1000);
  await expect(
    world.settle(
      listenWithRetry(starting("EADDRNOTAVAIL", Infinity), { port: 2181 }, () => undefined),
      70_000,
    ),
  ).rejects.toMatchObject({ code: "EADDRNOTAVAIL" });
  expect(Math.round((world.nowMs - beganMs) / 1000)).toBe(60);
});
