import { expect, test } from "vitest";
import { ConnectionQuotas } from "./connection-quotas.ts";

test.each([
  ["another address, during a burst", "b", 0, ["leak"]],
  ["the same address, during a burst", "a", 0, []],
  ["the same address, later", "a", 10, ["leak"]],
])("at the open-file limit, a connection from %s spares working ones", (_, from, idleSinceMs, expected) => {
  const quotas = new ConnectionQuotas(() => Infinity);
  const closed = [];
  const open = (name, address, idleSince) =>
    quotas.add({
      address,
      isTls: false,
      isProtected: false,
      idleSince: () => idleSince,
      hasRequested: () => name !== "leak",
      destroy: () => closed.push(name),
    });
  open("neighbor", "a", 0);
  open("other", "b", 0);
  for (let count = 0; count < 100; count++) open("leak", "a", 5);
  expect(quotas.closeLeaked(from, idleSinceMs)).toBe(expected.length > 0);
  expect(closed).toEqual(expected);
});
