import { expect, test } from "vitest";
import { readAcls } from "./acl-operations.ts";
import { encodeAcls } from "./acl.ts";

test("a reload reads every pattern in batches, and shares only the entries that have not changed", () => {
  const allowing = [{ principal: "User:a", host: "*", operation: "Read", permission: "Allow" }];
  const denying = [{ ...allowing[0], permission: "Deny" }];
  const patterns = Array.from({ length: 1001 }, (_, at) => ({
    resourceType: "Topic",
    patternType: "Literal",
    name: `${at}`,
  }));
  const reading = readAcls(patterns, () => allowing);
  let step = reading.next();
  while (!step.done) {
    expect(step.value.length).toBeLessThan(patterns.length);
    step = reading.next(
      step.value.map(({ path }) => ({ code: 0, data: encodeAcls(path.endsWith("/1000") ? denying : allowing) })),
    );
  }
  expect(step.value.map(({ pattern }) => pattern)).toEqual(patterns);
  expect(step.value.filter(({ entries }) => entries !== allowing)).toMatchObject([{ entries: denying }]);
});
