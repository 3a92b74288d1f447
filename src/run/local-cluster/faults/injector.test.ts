// @isolated
import { expect, test } from "vitest";
import { covers, defaultOf, type Fields } from "../../../codec/model.ts";
import { World } from "../../../host/sim/world.ts";
import { Served } from "../../../kafka/broker/testing/served.ts";
import { closeConnection, route } from "../../../kafka/network/request.ts";
import type { Api } from "../../../kafka/protocol/api.ts";
import { apis } from "../../../kafka/protocol/apis.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { Injector } from "./injector.ts";
import { TOPIC_FIELDS, type Struct } from "./request-topics.ts";

/** A client's request in which every list has one entry, and every name is "t". */
function requestOf(fields: Fields): Struct {
  const valueOf = (name: string, field: Fields[string]): unknown => {
    const { type } = field;
    if (name === "replicaId") return -1;
    if (name === "acks") return 1;
    if (type.kind !== "array") return type.kind === "string" ? "t" : defaultOf(field);
    if (type.element.kind === "struct") return [requestOf(type.element.fields)];
    return type.element.kind === "string" ? ["t"] : [1];
  };
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, valueOf(name, field)]));
}

function carriesError(fields: Fields, value: Struct, version: number, code: number): boolean {
  return Object.entries(fields).some(([name, { type, versions }]) => {
    if (!covers(versions, version)) return false;
    if (type.kind !== "array" || type.element.kind !== "struct")
      return name.endsWith("rrorCode") && value[name] === code;
    const { element } = type;
    return ((value[name] ?? []) as Struct[]).some((item) => carriesError(element.fields, item, version, code));
  });
}

test.each([undefined, "t"])("every API and version responds with the injected error, topic: %s", async (topic) => {
  const errorCode = ErrorCode.POLICY_VIOLATION;
  // An error in Metadata is put into the broker's own response, so test/system/test-kit.test.ts checks that one.
  const all = (Object.values(apis) as Api[]).filter(
    ({ name }) => name !== "Metadata" && (topic === undefined || TOPIC_FIELDS.has(name)),
  );
  const injections = all.map(({ key: apiKey, name: tally }) => {
    return { apiKey, topic, errorCode, disconnect: false, delayMs: 0, times: undefined, tally };
  });
  const { timers } = new World({ seed: 1 }).addNode("timers").host;
  const injector = new Injector(timers, { injections, kitClientId: "kit" }, () => true);
  const routes = all.map((api) => route(api, "none", () => closeConnection));
  const served = await Served.start(injector.wrapRoutes(routes, () => "t"));
  const without: string[] = [];
  for (const api of all) {
    const { fields, versions } = api.request;
    for (let version = versions.first; version <= versions.last; version++) {
      // From version 4, only brokers send it.
      if (topic !== undefined && api.name === "AddPartitionsToTxn" && version >= 4) continue;
      const response = await served.send(api, version, requestOf(fields));
      if (!carriesError(api.response.fields, response, version, errorCode)) without.push(`${api.name} ${version}`);
    }
  }
  // These versions have error codes only for log directories, which the request does not name.
  expect(without).toEqual(topic === undefined ? [0, 1, 2].map((version) => `DescribeLogDirs ${version}`) : []);
});
