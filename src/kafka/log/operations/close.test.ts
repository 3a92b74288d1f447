import { expect, test } from "vitest";
import { realHost } from "../../../host/real/host.ts";
import { closeSegments } from "../segments/segment-deleter.ts";

test("other work runs while many segments are closed", async () => {
  const { timers, scheduler } = realHost({ logLevel: "silent" });
  let closed = 0;
  const atNextTurn = new Promise((resolve) => timers.soon(() => resolve(closed)));
  const segments = Array.from({ length: 1000 }, () => ({ close: () => Promise.resolve(void closed++) }));
  await closeSegments(scheduler, segments);
  expect([await atNextTurn, closed]).toEqual([50, 1000]);
});
