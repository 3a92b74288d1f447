import { expect, test } from "vitest";
import { countKeys } from "./frequent-keys.ts";
import { topicFindings } from "./topic-findings.ts";
import { topicWrites } from "./topic-writes.ts";

const NO_FACTS = {
  refusals: [],
  failedLogins: [],
  writes: [],
  suspects: [],
  brokersWithoutHistory: [],
  silentBrokers: [],
  omittedTopics: 0,
};

/** Each partition has the records that it received in successive periods of ten seconds. */
function hotIn(periods: number[][], suspect = {}) {
  const ends = periods.map((counts, partition) => {
    let offset = 0;
    const history = [0, ...counts].map((count, at) => ({
      ageMs: 10_000 * (counts.length - at),
      offset: (offset += count),
    }));
    return { topic: "t", partition, endOffset: offset, history };
  });
  const suspects = [{ topic: "t", isCompacted: false, isUnderMinIsr: false, isKeyed: true, ...suspect }];
  return topicFindings({ ...NO_FACTS, writes: [topicWrites("t", ends)], suspects });
}

const steady = (...counts: number[]) => counts.map((count) => [count, count, count]);

test("names a hot partition and its share", () => {
  expect(hotIn(steady(4, 87, 5, 4))).toMatchObject([
    {
      code: "partition-hot",
      topic: "t",
      partition: 1,
      message: expect.stringContaining("received 87 % of the records in the last 30 seconds (261 of 300)"),
      commands: ["odradek topics describe --keys t"],
    },
  ]);
});

test.each([
  ["one partition", steady(1000), {}],
  ["an idle topic", steady(0, 0), {}],
  ["little traffic", steady(20, 1, 1), {}],
  ["a mild skew", steady(700, 300), {}],
  ["a few keys among many partitions", steady(200, ...Array(8).fill(100), ...Array(40).fill(0)), {}],
  ["a compacted topic", steady(1000, 1), { isCompacted: true }],
  ["a topic whose configs are hidden", steady(1000, 1), { isCompacted: null }],
  ["a large batch without keys", steady(9000, 0, 0), { isKeyed: false }],
  ["a topic whose records are hidden", steady(9000, 0, 0), { isKeyed: null }],
  ["a single burst", [[0, 90_000, 0], ...steady(60)], {}],
  ["a skew that has ended", [[9000, 9000, 100], ...steady(100)], {}],
  ["a new leader", [[9000, 9000], ...steady(1)], {}],
])("%s is no hot partition", (_, periods, suspect) => {
  expect(hotIn(periods, suspect)).toEqual([]);
});

function findingsFor(refusals: object[], isUnderMinIsr = false) {
  const usual = { stage: "write", topic: "t", transactionalId: null, clientId: "app", clientHost: "10.0.0.1" };
  const once = { principal: "User:a b", detail: "", count: 1, firstAgeMs: 0, lastAgeMs: 0, runMs: 0, fencings: 0 };
  const suspects = [{ topic: "t", isCompacted: false, isUnderMinIsr, isKeyed: false }];
  return topicFindings({ ...NO_FACTS, suspects, refusals: refusals.map((one) => ({ ...usual, ...once, ...one })) });
}

const LARGE = { kind: "too-large", error: "MESSAGE_TOO_LARGE" };
const UNKNOWN = { kind: "unknown-topic", stage: "lookup", count: 50, firstAgeMs: 20_000 };
const FENCED = { kind: "fenced", transactionalId: "x", fencings: 1, count: 5 };
const SHORT = { kind: "too-few-replicas", count: 100, firstAgeMs: 200_000, runMs: 8000 };

test("one finding has all clients with the same cause", () => {
  const last = { ...LARGE, count: 2, firstAgeMs: 90_000, lastAgeMs: 3000, detail: "It has 9 bytes." };
  expect(findingsFor([last, { ...LARGE, clientId: 'b"\n', lastAgeMs: 4000 }])).toMatchObject([
    {
      code: "writes-refused",
      topic: "t",
      message:
        "Writes to topic t are refused because they are too large. It has 9 bytes. This has affected 3 requests of " +
        'clients "app" at 10.0.0.1, "b\\"\\n" at 10.0.0.1, first 1.5 minutes ago and last 3 seconds ago.',
      commands: ["odradek topics alter --set max.message.bytes=BYTES t"],
    },
  ]);
});

test.each([
  [[{ ...LARGE, error: "RECORD_LIST_TOO_LARGE" }], "--set segment.bytes="],
  [[{ ...LARGE, stage: "frame", topic: null }], "socket.request.max.bytes"],
  [[{ kind: "not-authorized", error: "TOPIC_AUTHORIZATION_FAILED" }], "--principal 'User:a b' --producer --topic t"],
  [[UNKNOWN], "may also be a consumer or a tool"],
  [[{ ...SHORT, runMs: 30_000 }], "min.insync.replicas"],
  [
    [
      { ...FENCED, fencings: 2 },
      { ...FENCED, clientId: "twin" },
    ],
    "fenced 3 times",
  ],
  [[{ ...FENCED, runMs: 30_000 }], "must be closed"],
  [[{ kind: "throttled", runMs: 30_000 }], "odradek quotas list"],
])("explains %j", (refusals, words) => {
  expect(findingsFor(refusals).map((finding) => JSON.stringify(finding))).toEqual([expect.stringContaining(words)]);
});

test.each([
  ["refusals that ended minutes ago", [{ ...LARGE, lastAgeMs: 301_000 }]],
  ["one look at an absent topic", [{ ...UNKNOWN, count: 1 }]],
  ["a start just before the topic's creation", [{ ...UNKNOWN, firstAgeMs: 3000 }]],
  ["a consumer that waits for its topic", [{ ...UNKNOWN, clientId: "consumer-billing-1" }]],
  ["a rolling restart of the brokers", [SHORT]],
  ["one fencing, seen in three requests", [FENCED, { ...FENCED, topic: "u" }, { ...FENCED, topic: null }]],
  [
    "a rolling restart of transactional producers",
    ["x", "y", "z"].map((transactionalId) => ({ ...FENCED, transactionalId })),
  ],
  ["a burst above a quota", [{ kind: "throttled", count: 20, runMs: 4000 }]],
])("reports nothing for %s", (_, refusals) => {
  expect(findingsFor(refusals)).toEqual([]);
});

const DENIED = { kind: "not-authorized", error: "TOPIC_AUTHORIZATION_FAILED" };
const ID_DENIED = { ...DENIED, error: "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", topic: null };

test.each([
  ["the topic *", { ...DENIED, topic: "*" }, "cannot exist"],
  ["a topic with a blank", { ...DENIED, topic: "a b" }, "cannot exist"],
  ["an unknown topic with an invalid name", { ...UNKNOWN, topic: "orders.*" }, "cannot exist"],
  ["the transactional id *", { ...ID_DENIED, transactionalId: "*" }, "stands for all names"],
  ["an id that the broker has cut", { ...ID_DENIED, transactionalId: "x".repeat(255) }, "not known in full"],
  ["the user *", { ...DENIED, principal: "User:*" }, "stands for all names"],
])("advises no command for %s", (_, refusal, words) => {
  const [{ message, fix, commands }] = findingsFor([refusal]);
  expect([message + fix, commands]).toEqual([expect.stringContaining(words), []]);
});

test("a name that only contains a star gets its ACL", () => {
  const [{ commands }] = findingsFor([{ ...ID_DENIED, principal: "User:CN=*.shop", transactionalId: "pay-*" }]);
  expect(commands).toEqual([expect.stringMatching(/'User:CN=\*.shop' .* --transactional-id 'pay-\*'$/)]);
});

test("a producer that has given up is reported while the replicas are still missing", () => {
  expect(findingsFor([{ ...SHORT, lastAgeMs: 25_000 }], true)).toHaveLength(1);
  expect(findingsFor([{ ...SHORT, lastAgeMs: 25_000 }], false)).toEqual([]);
  expect(findingsFor([SHORT], true)).toEqual([]);
});

test("counts keys by their bytes, and shows binary and long ones safely", () => {
  const long = (end: string) => Buffer.from("k".repeat(200) + end);
  expect(
    countKeys([null, Buffer.from([0, 255]), Buffer.from([0, 255]), Buffer.alloc(0), long("a"), long("b")]),
  ).toEqual({
    distinct: 5,
    keys: [
      { key: "00ff", encoding: "hex", count: 2 },
      { key: null, encoding: "text", count: 1 },
      { key: "", encoding: "text", count: 1 },
      ...["a", "b"].map(() => ({ key: `${"k".repeat(100)}…`, encoding: "text", count: 1 })),
    ],
  });
});
