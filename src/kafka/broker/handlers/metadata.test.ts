import { describe, expect, test } from "vitest";
import type { Input } from "../../../codec/schema.ts";
import { Writer } from "../../../codec/writer.ts";
import { Pace } from "../../../host/scheduler/pace.ts";
import { must } from "../../../lib/assert.ts";
import { allowAll, ANONYMOUS } from "../../network/authorizer.ts";
import type { RequestContext } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { metadata } from "../../protocol/messages/metadata.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { LISTENER, metadataOf, Served, updateCache } from "../testing/served.ts";
import { metadataRoute } from "./metadata.ts";

const OFFSETS = "__consumer_offsets";
const TRANSACTIONS = "__transaction_state";
const BROKERS = [{ id: 1 }];

async function setUp(autoCreateTopics: boolean) {
  const cache = metadataOf(BROKERS, {});
  const created: string[] = [];
  const idLookups: string[] = [];
  const ids = { fail: false };
  const offsetsTopic = { response: ErrorCode.LEADER_NOT_AVAILABLE as ErrorCode, requested: 0 };
  const routes = [
    metadataRoute({
      clusterId: "c",
      metadata: cache,
      topicIds: {
        idOf: (topic: string) => {
          idLookups.push(topic);
          return ids.fail ? Promise.reject(new Error("no session")) : Promise.resolve("AAAAAAAAAAAAAAAAAAAAAg");
        },
        nameOf: () => undefined,
        learn: () => Promise.resolve(),
      } as unknown as TopicIds,
      autoCreateTopics,
      createTopic: (topic) => {
        created.push(topic);
        return Promise.resolve(ErrorCode.NONE);
      },
      transactionTopic: { ensure: () => Promise.resolve(ErrorCode.INVALID_REPLICATION_FACTOR) },
      offsetsTopic: {
        ensure: () => {
          offsetsTopic.requested++;
          return Promise.resolve(offsetsTopic.response);
        },
      },
    }),
  ];
  const served = await Served.start(routes);
  const ask = async (version: number, topics: readonly string[] | null, allowAutoTopicCreation = true) => {
    const response = await served.send(metadata, version, {
      topics: topics?.map((name) => ({ name })) ?? null,
      allowAutoTopicCreation,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    });
    return response.topics.map(({ name, errorCode, isInternal, partitions }) => ({
      name,
      errorCode,
      isInternal,
      partitions: partitions.length,
    }));
  };
  return { cache, created, ids, idLookups, offsetsTopic, ask, route: must(routes[0], "the route") };
}

test.each([true, false])("an illegal name is invalid, with auto.create.topics.enable=%s", async (enabled) => {
  const { ask, created } = await setUp(enabled);
  const names = ["orders, refunds", "", "..", "x".repeat(250)];
  for (const version of [0, 4, 12])
    for (const allowed of [true, false])
      expect(await ask(version, names, allowed)).toMatchObject(
        names.map((name) => ({ name, errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION })),
      );
  expect(await ask(12, ["absent"], false)).toMatchObject([{ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }]);
  expect(created).toEqual([]);
});

describe("the offsets topic", () => {
  test.each([
    [true, true],
    [true, false],
    [false, true],
    [false, false],
  ])("is created when named, with auto.create.topics.enable=%s and %s from the client", async (enabled, allowed) => {
    const { ask, offsetsTopic, created } = await setUp(enabled);
    for (const version of [0, 1, 4, 9, 12]) {
      expect(await ask(version, [OFFSETS], allowed)).toEqual([
        { name: OFFSETS, errorCode: ErrorCode.LEADER_NOT_AVAILABLE, isInternal: version > 0, partitions: 0 },
      ]);
    }
    expect([offsetsTopic.requested, created]).toEqual([5, []]);
  });

  test("is INVALID_REPLICATION_FACTOR with too few brokers", async () => {
    const { ask, offsetsTopic } = await setUp(true);
    offsetsTopic.response = ErrorCode.INVALID_REPLICATION_FACTOR;
    expect(await ask(9, [OFFSETS])).toEqual([
      { name: OFFSETS, errorCode: ErrorCode.INVALID_REPLICATION_FACTOR, isInternal: true, partitions: 0 },
    ]);
  });

  test("is not created by a request for all topics, but is listed once it exists", async () => {
    const { ask, cache, offsetsTopic } = await setUp(true);
    expect(await ask(9, null)).toEqual([]);
    expect(await ask(0, [])).toEqual([]);
    updateCache(cache, BROKERS, { [OFFSETS]: [1, 1] });
    const there = [{ name: OFFSETS, errorCode: 0, isInternal: true, partitions: 2 }];
    expect([await ask(9, null), await ask(9, [OFFSETS])]).toEqual([there, there]);
    expect(offsetsTopic.requested).toBe(0);
  });
});

test("leaves the transaction topic to its own creation, and creates others only if broker and client both allow it", async () => {
  const { ask, created } = await setUp(true);
  expect(await ask(9, [TRANSACTIONS])).toEqual([
    { name: TRANSACTIONS, errorCode: ErrorCode.INVALID_REPLICATION_FACTOR, isInternal: true, partitions: 0 },
  ]);
  expect(await ask(9, ["t"], false)).toEqual([
    { name: "t", errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, isInternal: false, partitions: 0 },
  ]);
  expect(created).toEqual([]);
  expect(await ask(9, ["t"])).toEqual([
    { name: "t", errorCode: ErrorCode.LEADER_NOT_AVAILABLE, isInternal: false, partitions: 0 },
  ]);
  expect(created).toEqual(["t"]);
  const disabled = await setUp(false);
  expect(await disabled.ask(9, ["t"])).toMatchObject([{ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }]);
});

describe("all topics", () => {
  const context: RequestContext = {
    listenerName: LISTENER,
    clientHost: "",
    principal: ANONYMOUS,
    authorizer: allowAll,
    clientId: null,
    apiVersion: 12,
    connectionId: "",
    connectionNumber: 0,
    pace: new Pace(),
  };
  const request = {
    topics: null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };

  test("are encoded once for identical requests, until the metadata changes", async () => {
    const { cache, idLookups, ask, route } = await setUp(true);
    updateCache(cache, BROKERS, { a: [1, 1], b: Array.from({ length: 100 }, () => 1) });
    const responses = await Promise.all(
      Array.from({ length: 10 }, () => Promise.resolve(route.handle(request, context))),
    );
    responses.push(await route.handle(request, { ...context, clientId: "another" }));
    expect([new Set(responses).size, idLookups]).toEqual([1, ["a", "b"]]);
    const bodies = responses.map((response) => {
      const writer = new Writer();
      metadata.response.write(writer, response as Input<typeof metadata.response>, 12);
      return writer.finish()[0];
    });
    expect(new Set(bodies).size).toBe(1);
    updateCache(cache, BROKERS, { c: [1] });
    expect((await ask(12, null)).map(({ name, partitions }) => [name, partitions])).toEqual([
      ["a", 2],
      ["b", 100],
      ["c", 1],
    ]);
    expect(idLookups).toHaveLength(5);
  });

  test("are cached separately by version, listener and request flags", async () => {
    const { cache, route } = await setUp(true);
    updateCache(cache, [{ id: 1 }, { id: 2, listener: "OTHER" }], { t: [1, 2] });
    const leaders = async (changed: Partial<RequestContext>) => {
      const response = (await route.handle(request, { ...context, ...changed })) as Input<typeof metadata.response>;
      return response.topics.flatMap(({ partitions }) =>
        partitions.map(({ leaderId, errorCode }) => [leaderId, errorCode]),
      );
    };
    const [here, there, unknown] = [ErrorCode.NONE, ErrorCode.LISTENER_NOT_FOUND, ErrorCode.LEADER_NOT_AVAILABLE];
    expect(await leaders({})).toEqual([
      [1, here],
      [-1, there],
    ]);
    expect(await leaders({ listenerName: "OTHER" })).toEqual([
      [-1, there],
      [2, here],
    ]);
    expect(await leaders({ apiVersion: 5 })).toEqual([
      [1, here],
      [-1, unknown],
    ]);
    const operations = (await route.handle({ ...request, includeTopicAuthorizedOperations: true }, context)) as Input<
      typeof metadata.response
    >;
    expect(operations.topics[0]?.topicAuthorizedOperations).toBeGreaterThan(0);
  });

  test("are not cached if the topic id lookup failed", async () => {
    const { cache, route, ids } = await setUp(true);
    updateCache(cache, BROKERS, { t: [1] });
    ids.fail = true;
    await expect(Promise.resolve(route.handle(request, context))).rejects.toThrow("no session");
    ids.fail = false;
    expect(await route.handle(request, context)).toMatchObject({ topics: [{ name: "t" }] });
  });
});
