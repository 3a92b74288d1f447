import { expect, test } from "vitest";
import { World } from "../../host/sim/world.ts";
import { assert } from "../../lib/assert.ts";
import { Served } from "../broker/testing/served.ts";
import { covers, defaultOf, type Fields } from "../../codec/model.ts";
import type { Api } from "../protocol/api.ts";
import { apis } from "../protocol/apis.ts";
import { route, type Route } from "./request.ts";

function failing(api: Api, isAsync = false): Route {
  return route(api, "none", () => {
    if (isAsync) return Promise.reject(new TypeError("unforeseen"));
    throw new TypeError("unforeseen");
  });
}

type Struct = Record<string, unknown>;

/** Gives every list of a request two entries, so that every list of its response has something to report on. */
function withItems(fields: Fields, value: Struct): Struct {
  const filled = Object.entries(fields).map(([name, { type }]) => {
    if (type.kind !== "array") return [name, type.kind === "string" ? "name" : value[name]];
    const { element } = type;
    if (element.kind !== "struct") return [name, element.kind === "string" ? ["a", "b"] : [1, 2]];
    const item = withItems(element.fields, zeroes(element.fields));
    return [name, [item, item]];
  });
  return Object.fromEntries(filled) as Struct;
}

function zeroes(fields: Fields): Struct {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, defaultOf(field)]));
}

/** The error codes that this version of a message carries. */
function errorCodes(fields: Fields, value: Struct, version: number): unknown[] {
  return Object.entries(fields).flatMap(([name, { type, versions }]) => {
    if (!covers(versions, version)) return [];
    if (name === "errorCode" || name === "partitionErrorCode") return [value[name]];
    if (type.kind !== "array" || type.element.kind !== "struct") return [];
    const { element } = type;
    return ((value[name] ?? []) as Struct[]).flatMap((item) => errorCodes(element.fields, item, version));
  });
}

test("a handler's error is answered with UNKNOWN_SERVER_ERROR in every API and version, on one connection", async () => {
  const all = Object.values(apis) as Api[];
  const served = await Served.start(all.map((api, index) => failing(api, index % 2 === 0)));
  const withoutCode: string[] = [];
  for (const api of all) {
    const { fields, versions } = api.request;
    const request = { ...withItems(fields, zeroes(fields)), acks: 1 };
    for (let version = versions.first; version <= versions.last; version++) {
      const codes = errorCodes(api.response.fields, await served.send(api, version, request), version);
      expect(codes, `${api.name} ${version}`).toEqual(codes.map(() => -1));
      if (codes.length === 0) withoutCode.push(`${api.name} ${version}`);
    }
  }
  // These versions have error codes only for log directories, which the request does not name.
  expect(withoutCode).toEqual(["DescribeLogDirs 0", "DescribeLogDirs 1", "DescribeLogDirs 2"]);
});

const topicData = [{ name: "t", partitionData: [3, 5].map((index) => ({ index, records: null })) }];

test("the response names each partition of the request, with no offset", async () => {
  const served = await Served.start([failing(apis.produce)]);
  expect(await served.send(apis.produce, 8, { acks: 1, timeoutMs: 1, topicData })).toMatchObject({
    throttleTimeMs: 0,
    responses: [
      {
        name: "t",
        partitionResponses: [3, 5].map((index) => ({ index, errorCode: -1, baseOffset: -1, errorMessage: null })),
      },
    ],
  });
});

test("a failed Produce with acks=0 closes the connection without a response", async () => {
  const served = await Served.start([failing(apis.produce)]);
  await expect(served.send(apis.produce, 8, { acks: 0, timeoutMs: 1, topicData })).rejects.toMatchObject({
    code: "ECONNRESET",
  });
});

test("a broken invariant in a handler still stops the node", async () => {
  const world = new World({ seed: 1, expected: () => true });
  const broken = route(apis.heartbeat, "none", async () => assert(false, "broken") as never);
  const served = await Served.start([broken], world);
  await expect(served.send(apis.heartbeat, 0, { groupId: "g", generationId: 1, memberId: "m" })).rejects.toMatchObject({
    code: "ECONNRESET",
  });
  expect(world.failures.map(({ reason }) => reason.message)).toEqual(["broken"]);
});
