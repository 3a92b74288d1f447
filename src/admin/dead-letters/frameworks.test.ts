import { expect, test } from "vitest";
import { frameworkOriginOf } from "./frameworks.ts";

const headersOf = (prefix, topic) =>
  Object.entries({ topic, partition: "1", offset: "2" }).map(([name, text]) => ({
    key: prefix + name,
    value: Buffer.from(text),
  }));

test("the headers of the last failure name the origin, whichever framework wrote them", () => {
  const [spring, connect] = [headersOf("kafka_dlt-original-", "spring"), headersOf("__connect.errors.", "connect")];
  expect(frameworkOriginOf({ headers: [...spring, ...connect] })).toEqual({
    topic: "connect",
    partition: 1,
    offset: 2,
  });
  expect(frameworkOriginOf({ headers: [...connect, ...spring] })?.topic).toBe("spring");
});
