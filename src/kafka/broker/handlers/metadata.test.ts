import { describe, expect, test } from "vitest";
import type { Input } from "../../../codec/schema.ts";
import { Writer } from "../../../codec/writer.ts";
import { must } from "../../../lib/assert.ts";
import { allowAll, ANONYMOUS } from "../../network/authorizer.ts";
import type { RequestContext } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { metadata } from "../../protocol/messages/metadata.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { LISTENER, metadataOf, Served, tell } from "../testing/served.ts";
import { metadataRoute } from "./metadata.ts";

const OFFSETS = "__consumer_offsets";
const TRANSACTIONS = "__transaction_state";
const BROKERS = [{ id: 1 }];

async function stage(autoCreateTopics: boolean) {
  const cache = metadataOf(BROKERS, {});
  const made: string[] = [];
  const idsAsked: string[] = [];
  const ids = { fail: false };
  const offsetsTopic = { answer: ErrorCode.LEADER_NOT_AVAILABLE as ErrorCode, asked: 0 };
  const routes = [
    metadataRoute({
      clusterId: "c",
      metadata: cache,
      topicIds: {
        idOf: (topic: string) => {
          idsAsked.push(topic);
          return ids.fail ? Promise.reject(new Error("no session")) : Promise.resolve(undefined);
        },
        nameOf: () => undefined,
        learn: () => Promise.resolve(),
      } as unknown as TopicIds,
      autoCreateTopics,
      createTopic: (topic) => {
        made.push(topic);
        return Promise.resolve(ErrorCode.NONE);
      },
      offsetsTopic: {
        ensure: () => {
          offsetsTopic.asked++;
          return Promise.resolve(offsetsTopic.answer);
        },
      },
    }),
  ];
  const served = await Served.start(routes);
  const ask = async (version: number, topics: readonly string[] | null, allowAutoTopicCreation = true) => {
    const answer = await served.ask(metadata, version, {
      topics: topics?.map((name) => ({ name })) ?? null,
      allowAutoTopicCreation,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    });
    return answer.topics.map(({ name, errorCode, isInternal, partitions }) => ({
      name,
      errorCode,
      isInternal,
      partitions: partitions.length,
    }));
  };
  return { cache, made, ids, idsAsked, offsetsTopic, ask, route: must(routes[0], "the route") };
}

describe("the offsets topic", () => {
  test.each([
    [true, true],
    [true, false],
    [false, true],
    [false, false],
  ])("is created when named, with auto.create.topics.enable=%s and %s from the client", async (enabled, allowed) => {
    const { ask, offsetsTopic, made } = await stage(enabled);
    for (const version of [0, 1, 4, 9, 12]) {
      expect(await ask(version, [OFFSETS], allowed)).toEqual([
        { name: OFFSETS, errorCode: ErrorCode.LEADER_NOT_AVAILABLE, isInternal: version > 0, partitions: 0 },
      ]);
    }
    expect([offsetsTopic.asked, made]).toEqual([5, []]);
  });

  test("is INVALID_REPLICATION_FACTOR with too few brokers", async () => {
    const { ask, offsetsTopic } = await stage(true);
    offsetsTopic.answer = ErrorCode.INVALID_REPLICATION_FACTOR;
    expect(await ask(9, [OFFSETS])).toEqual([
      { name: OFFSETS, errorCode: ErrorCode.INVALID_REPLICATION_FACTOR, isInternal: true, partitions: 0 },
    ]);
  });

  test("is not created by a request for all topics, but is listed once it exists", async () => {
    const { ask, cache, offsetsTopic } = await stage(true);
    expect(await ask(9, null)).toEqual([]);
    expect(await ask(0, [])).toEqual([]);
    tell(cache, BROKERS, { [OFFSETS]: [1, 1] });
    const there = [{ name: OFFSETS, errorCode: 0, isInternal: true, partitions: 2 }];
    expect([await ask(9, null), await ask(9, [OFFSETS])]).toEqual([there, there]);
    expect(offsetsTopic.asked).toBe(0);
  });
});

test("never creates the transaction topic, and creates others only if broker and client both allow it", async () => {
  const { ask, made } = await stage(true);
  expect(await ask(9, [TRANSACTIONS])).toEqual([
    { name: TRANSACTIONS, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, isInternal: true, partitions: 0 },
  ]);
  expect(await ask(9, ["t"], false)).toEqual([
    { name: "t", errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, isInternal: false, partitions: 0 },
  ]);
  expect(made).toEqual([]);
  expect(await ask(9, ["t"])).toEqual([
    { name: "t", errorCode: ErrorCode.LEADER_NOT_AVAILABLE, isInternal: false, partitions: 0 },
  ]);
  expect(made).toEqual(["t"]);
  const disabled = await stage(false);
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
  };
  const request = {
    topics: null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };

  test("are encoded once for identical requests, until the metadata changes", async () => {
    const { cache, idsAsked, ask, route } = await stage(true);
    tell(cache, BROKERS, { a: [1, 1], b: Array.from({ length: 100 }, () => 1) });
    const answers = await Promise.all(
      Array.from({ length: 10 }, () => Promise.resolve(route.handle(request, context))),
    );
    answers.push(await route.handle(request, { ...context, clientId: "another" }));
    expect([new Set(answers).size, idsAsked]).toEqual([1, ["a", "b"]]);
    const bodies = answers.map((answer) => {
      const writer = new Writer();
      metadata.response.write(writer, answer as Input<typeof metadata.response>, 12);
      return writer.finish()[0];
    });
    expect(new Set(bodies).size).toBe(1);
    tell(cache, BROKERS, { c: [1] });
    expect((await ask(12, null)).map(({ name, partitions }) => [name, partitions])).toEqual([
      ["a", 2],
      ["b", 100],
      ["c", 1],
    ]);
    expect(idsAsked).toHaveLength(5);
  });

  test("are cached separately by version, listener and request flags", async () => {
    const { cache, route } = await stage(true);
    tell(cache, [{ id: 1 }, { id: 2, listener: "OTHER" }], { t: [1, 2] });
    const leaders = async (changed: Partial<RequestContext>) => {
      const answer = (await route.handle(request, { ...context, ...changed })) as Input<typeof metadata.response>;
      return answer.topics.flatMap(({ partitions }) =>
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
    const { cache, route, ids } = await stage(true);
    tell(cache, BROKERS, { t: [1] });
    ids.fail = true;
    await expect(Promise.resolve(route.handle(request, context))).rejects.toThrow("no session");
    ids.fail = false;
    expect(await route.handle(request, context)).toMatchObject({ topics: [{ name: "t" }] });
  });
});
