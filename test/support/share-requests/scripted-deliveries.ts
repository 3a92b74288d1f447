import { AcknowledgeType, AcquireMode } from "../../../src/kafka/protocol/messages/share-fetch.ts";
import type { Sequence } from "./conversation.ts";
import { BRIEFLY, NO_RECORDS, openQueue, Session, type Acknowledgement, type FetchFields } from "./session.ts";

const { gap, accept, release, reject, renew } = AcknowledgeType;
const UNKNOWN_ID = "BBBBBBBBBBBBBBBBBBBBBA";
const exactly = (maxRecords: number): FetchFields => ({ maxRecords, shareAcquireMode: AcquireMode.recordLimit });

/** The corners of ShareFetch and ShareAcknowledge that generated sequences would rarely reach. */
export const SCRIPTED_DELIVERIES: Readonly<Record<string, Sequence>> = {
  async sessionEpochs(talk) {
    const { topic, a, b } = await openQueue(talk);
    await topic.produce(4);
    for (const shareSessionEpoch of [1, -1, -2]) {
      talk.note(`fetch at ${shareSessionEpoch} without a session`, await a.fetch({ shareSessionEpoch }));
      talk.note(
        `acknowledge at ${shareSessionEpoch} without a session`,
        await a.acknowledge([], { shareSessionEpoch }),
      );
    }
    talk.note("acknowledge at 0", await a.acknowledge([[0, 0, accept]]));
    talk.note("open with an acknowledgement", await a.fetch({}, [[0, 0, accept]]));
    talk.note("open", await a.fetch());
    for (const shareSessionEpoch of [2, -2]) {
      talk.note(`fetch at ${shareSessionEpoch}`, await a.fetch({ shareSessionEpoch }));
      talk.note(`acknowledge at ${shareSessionEpoch}`, await a.acknowledge([[0, 0, accept]], { shareSessionEpoch }));
    }
    talk.note("accept 0", await a.acknowledge([[0, 0, accept]]));
    talk.note("repeat the epoch", await a.fetch({ shareSessionEpoch: 1 }));
    talk.note("open again", await a.fetch({ ...BRIEFLY, shareSessionEpoch: 0 }));
    talk.note("accept 1 from the earlier session", await a.acknowledge([[1, 1, accept]]));
    talk.note(
      "close with a fetch that accepts 2",
      await a.fetch({ ...BRIEFLY, shareSessionEpoch: -1 }, [[2, 2, accept]]),
    );
    talk.note("close again", await a.close());
    talk.note("b fetches", await b.fetch());
    b.disconnect();
    talk.note("a fetches after b's disconnect", await a.fetch());
    talk.note("b continues its session", await b.fetch({ shareSessionEpoch: 1 }));
  },

  async sessionPartitions(talk) {
    const { topic, a, b } = await openQueue(talk, {}, 2);
    await topic.produce(2, 1);
    talk.note("open without partitions", await a.fetch({ ...BRIEFLY, topics: [] }));
    talk.note("add partition 1", await a.fetch({ topics: a.topics([], 1) }));
    await topic.produce(2, 1);
    talk.note("name no partition", await a.fetch({ topics: [] }));
    await topic.produce(2, 1);
    talk.note(
      "forget partition 1",
      await a.fetch({ ...BRIEFLY, forgottenTopicsData: [{ topicId: topic.id, partitions: [1] }] }),
    );
    talk.note("b fetches it", await b.fetch({ topics: b.topics([], 1) }));
    talk.note("accept in the forgotten partition", await a.acknowledge([], { topics: a.topics([[0, 1, accept]], 1) }));
    for (const [what, partition, id] of [
      ["partition 7", 7, topic.id],
      ["partition -1", -1, topic.id],
      ["an unknown topic", 0, UNKNOWN_ID],
    ] as const) {
      talk.note(
        `fetch ${what}`,
        await a.fetch({ ...BRIEFLY, shareSessionEpoch: 0, topics: a.topics([], partition, id) }),
      );
      const topics = a.topics([[0, 0, accept]], partition, id);
      talk.note(`accept in ${what}`, await a.acknowledge([], { topics }));
      talk.note(`fetch and accept in ${what}`, await a.fetch({ ...BRIEFLY, topics }));
    }
    await topic.remove();
    talk.note("accept in a deleted topic", await b.acknowledge([], { topics: b.topics([[4, 5, accept]], 1) }));
    talk.note("open with a deleted topic", await b.fetch({ ...BRIEFLY, shareSessionEpoch: 0 }));
  },

  async oddFetches(talk) {
    const { topic, a } = await openQueue(talk);
    await topic.produce(1);
    talk.note("fetch without being a member", await new Session(talk, topic, "stranger").fetch());
    const identities = [
      { groupId: null },
      { groupId: "" },
      { groupId: "absent" },
      { memberId: null },
      { memberId: "" },
      { memberId: "m".repeat(37) },
    ];
    for (const fields of identities) {
      talk.note(
        `acknowledge with ${JSON.stringify(fields)}`,
        await a.acknowledge([], { shareSessionEpoch: 1, ...fields }),
      );
      talk.note(
        `open with ${JSON.stringify(fields)}`,
        await a.fetch({ maxWaitMs: 2000, shareSessionEpoch: 0, ...fields }),
      );
    }
    const limits = [
      { maxRecords: 0 },
      { maxRecords: -1 },
      { maxBytes: 1 },
      { maxBytes: 0 },
      { minBytes: 100_000 },
      { batchSize: 1 },
      { batchSize: 0 },
      { shareAcquireMode: 2 },
    ];
    for (const fields of limits) {
      for (const count of [2, 3]) await topic.produce(count);
      talk.note(
        `open with ${JSON.stringify(fields)}`,
        await a.fetch({ maxWaitMs: 500, shareSessionEpoch: 0, ...fields }),
      );
      if (a.delivered.length < 5) await a.fetch({ shareSessionEpoch: 0 });
    }
  },

  async malformedAcknowledgements(talk) {
    const { group, topic, a, b } = await openQueue(talk);
    await topic.produce(6);
    talk.note("a fetches", await a.fetch());
    await topic.produce(2);
    talk.note("b fetches", await b.fetch());
    const malformed: Readonly<Record<string, Acknowledgement[]>> = {
      "no batch": [],
      "no type": [[0, 1]],
      "too few types": [[0, 2, accept, accept]],
      "too many types": [[0, 0, accept, accept]],
      "type 5": [[0, 0, 5]],
      "type -1": [[0, 0, -1]],
      "a reversed range": [[2, 1, accept]],
      "descending ranges": [
        [3, 4, accept],
        [0, 1, accept],
      ],
      "overlapping ranges": [
        [0, 3, accept],
        [2, 4, accept],
      ],
      "ranges that share an offset": [
        [0, 2, accept],
        [2, 4, accept],
      ],
      "negative offsets": [[-5, -3, accept]],
      "a range into b's": [[4, 6, accept]],
      "a good range and b's": [
        [0, 1, accept],
        [6, 7, accept],
      ],
      "a range across the window's end": [[0, 8, accept]],
      "a range beyond the window": [[20, 21, accept]],
      "a huge range": [[0, Number.MAX_SAFE_INTEGER, accept]],
      "a renewal without the flag": [[0, 0, renew]],
    };
    for (const [what, batches] of Object.entries(malformed)) {
      talk.note(`acknowledge ${what}`, await a.acknowledge(batches));
      talk.note(`fetch with ${what}`, await a.fetch(BRIEFLY, batches));
    }
    talk.note("accept 2", await a.acknowledge([[2, 2, accept]]));
    talk.note("accept 2 again", await a.acknowledge([[2, 2, accept]]));
    talk.note("finish 0-1", await a.acknowledge([[0, 1, gap, reject]]));
    talk.note("release below the start offset", await a.acknowledge([[0, 1, release]]));
    talk.note("accept across the start offset", await a.acknowledge([[1, 5, accept]]));
    talk.note("b accepts", await b.acknowledge([[6, 7, accept]]));
    talk.note("accept beyond an empty window", await a.acknowledge([[8, 8, accept]]));
    talk.note("lag", await group.lag(topic));
    talk.note("offsets when all is finished", await group.offsets());
  },

  async renewals(talk) {
    const { topic, a, b } = await openQueue(talk);
    const isRenewAck = true;
    await topic.produce(4);
    talk.note("a fetches", await a.fetch());
    talk.note("b fetches", await b.fetch(BRIEFLY));
    await topic.produce(1);
    talk.note("renew", await a.acknowledge([[0, 3, renew]], { isRenewAck }));
    talk.note("renew and accept", await a.acknowledge([[0, 1, renew, accept]], { isRenewAck }));
    talk.note("the flag without a renewal", await a.acknowledge([[3, 3, accept]], { isRenewAck }));
    talk.note("b renews a's", await b.acknowledge([[0, 0, renew]], { isRenewAck }));
    talk.note("renew in a fetch", await a.fetch({ ...NO_RECORDS, isRenewAck }, [[0, 0, renew]]));
    for (const field of Object.keys(NO_RECORDS)) {
      talk.note(
        `renew in a fetch with ${field}`,
        await a.fetch({ ...NO_RECORDS, isRenewAck, [field]: 1 }, [[0, 0, renew]]),
      );
      talk.note("use that epoch again", await a.acknowledge([], { topics: [] }));
      await a.fetch({ ...BRIEFLY, shareSessionEpoch: 0, topics: [] });
    }
    a.version = 1;
    talk.note("renew in version 1", await a.acknowledge([[0, 0, renew]]));
    talk.note("fetch and accept in version 1", await a.fetch({}, [[0, 0, accept]]));
  },

  async renewalsDisabled(talk) {
    const { topic, a } = await openQueue(talk, { "share.renew.acknowledge.enable": "false" });
    await topic.produce(2);
    talk.note("fetch", await a.fetch());
    talk.note("accept and renew", await a.acknowledge([[0, 1, accept, renew]], { isRenewAck: true }));
    talk.note("release", await a.acknowledge([[0, 1, release]]));
    talk.note("fetch again", await a.fetch());
  },

  async lockExpiry(talk) {
    const { group, topic, a, b } = await openQueue(talk, {
      "share.record.lock.duration.ms": 1000,
      "share.delivery.count.limit": 2,
    });
    await topic.produce(3);
    talk.note("a fetches", await a.fetch());
    talk.note("b waits for the lock", await b.fetch());
    talk.note("a accepts late", await a.acknowledge([[0, 2, accept]]));
    await talk.until(
      "the second lock has expired",
      () => group.lag(topic),
      (lag) => lag === "0",
    );
    talk.note("a fetches after the limit", await a.fetch(BRIEFLY));
  },

  async deliveryLimit(talk) {
    const { topic, a } = await openQueue(talk);
    await topic.produce(8);
    const firstPortions = new Map<number, number>();
    for (let left = 8 * 5; left > 0; left -= a.delivered.length) {
      await talk.until(
        "records come",
        () => a.fetch(),
        () => a.delivered.length > 0,
      );
      for (const { count } of a.delivered) if (!firstPortions.has(count)) firstPortions.set(count, a.delivered.length);
      await a.acknowledge(a.delivered.map(({ offset }) => [offset, offset, release]));
    }
    for (const [count, size] of firstPortions) talk.note(`the first portion of attempt ${count}`, `${size} records`);
    talk.note("fetch after the limit", await a.fetch(BRIEFLY));
  },

  async windowLimit(talk) {
    const { topic, a, b } = await openQueue(talk, { "share.partition.max.record.locks": 100 });
    for (const count of [60, 60, 50, 50, 70, 70]) await topic.produce(count);
    talk.note("a fetches", await a.fetch());
    talk.note("b fetches from a full window", await b.fetch(BRIEFLY));
    talk.note("accept all but the first", await a.acknowledge([[1, 119, accept]]));
    talk.note("b fetches from a stalled window", await b.fetch(BRIEFLY));
    talk.note("release the first", await a.acknowledge([[0, 0, release]]));
    talk.note("b fetches the first", await b.fetch());
    talk.note("b accepts it and fetches", await b.fetch({}, [[0, 0, accept]]));
    talk.note("b accepts", await b.acknowledge([[120, 219, accept]]));
    talk.note("a fetches with a record limit", await a.fetch(exactly(500)));
    talk.note("b fetches the rest of that batch", await b.fetch({ ...BRIEFLY, ...exactly(500) }));
  },

  async readCommitted(talk) {
    const { group, topic, a } = await openQueue(talk, { "share.isolation.level": "read_committed" });
    for (const committed of [true, false]) {
      await topic.produce(1);
      const end = await topic.beginTransaction(2);
      await topic.produce(1);
      talk.note("fetch during the transaction", await a.fetch());
      await a.acknowledge(a.delivered.map(({ offset }) => [offset, offset, accept]));
      await end(committed);
      talk.note(`fetch after the ${committed ? "commit" : "abort"}`, await a.fetch());
      talk.note(
        "finish",
        await a.acknowledge(a.delivered.map(({ offset, hasRecord }) => [offset, offset, hasRecord ? accept : gap])),
      );
      talk.note("lag", await group.lag(topic));
    }
  },

  async deletedRecords(talk) {
    const { group, topic, a, b } = await openQueue(talk);
    for (const count of [3, 3, 4]) await topic.produce(count);
    talk.note("a fetches", await a.fetch({ maxRecords: 6 }));
    talk.note("release 0-2", await a.acknowledge([[0, 2, release]]));
    await topic.deleteBefore(8);
    talk.note(
      "b fetches",
      await talk.until(
        "records come",
        () => b.fetch(),
        (text) => text !== "[]",
      ),
    );
    talk.note("a acknowledges deleted records", await a.acknowledge([[3, 5, accept, release, reject]]));
    talk.note("b accepts 9", await b.acknowledge([[9, 9, accept]]));
    talk.note("a fetches again", await a.fetch(BRIEFLY));
    talk.note("offsets", await group.offsets());
  },

  async startOffsets(talk) {
    const { group, topic, a } = await openQueue(talk, { "share.auto.offset.reset": "latest" });
    await topic.produce(3);
    talk.note("offsets before a fetch", await group.offsets());
    talk.note("fetch from the end", await a.fetch({ maxWaitMs: 2000 }));
    talk.note("offsets after the first fetch", await group.offsets());
    await topic.produce(2);
    talk.note("fetch", await a.fetch());
    talk.note("accept", await a.acknowledge([[3, 4, accept]]));
    await topic.grow(2);
    await topic.produce(2, 1);
    await group.untilAssigned([topic]);
    talk.note("fetch a new partition", await a.fetch({ topics: a.topics([], 1) }));
    talk.note("close", await a.acknowledge([], { shareSessionEpoch: -1, topics: a.topics([[0, 1, accept]], 1) }));
    for (const memberId of ["a", "b"]) await group.leave(memberId);
    talk.note("reset into a batch", await group.alterOffsets(topic.name, { 0: 1 }));
    await group.join("a", [topic.name]);
    talk.note("fetch after the reset", await a.fetch({ maxWaitMs: 2000 }));
  },
};
