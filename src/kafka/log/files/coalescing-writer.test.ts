import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { Slots } from "../../../lib/async/slots.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { CoalescingWriter } from "./coalescing-writer.ts";

test("writes that take turns run one at a time, unless something needs them", async () => {
  const tasks = new TaskGroup(expect.unreachable);
  const turns = new Slots(1);
  const started: string[] = [];
  const ends = new Map<string, () => void>();
  const [a, b, c, d] = ["a", "b", "c", "d"].map(
    (name) =>
      new CoalescingWriter(tasks, () => {
        started.push(name);
        return new Promise((end) => ends.set(name, end));
      }),
  );
  for (const writer of [a, b, c, d, b]) writer.request(turns);
  await setImmediate();
  expect(started).toEqual(["a"]);

  const settled = d.settled();
  c.request();
  await setImmediate();
  expect(started).toEqual(["a", "d", "c"]);
  ends.get("d")();
  await settled;
  expect([b.isIdle, d.isIdle]).toEqual([false, true]);

  for (const name of ["a", "b", "c"]) {
    ends.get(name)();
    await setImmediate();
  }
  expect([started, [a, b, c, d].every((writer) => writer.isIdle)]).toEqual([["a", "d", "c", "b"], true]);
});
