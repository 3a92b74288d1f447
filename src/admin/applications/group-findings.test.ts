import { expect, test } from "vitest";
import { groupFindings, undecidedGroups } from "./group-findings.ts";

const MINUTE = 60_000;
const member = { memberId: "m", clientId: "shop", host: "/10.0.0.7" };

/** Oldest first, `everyMs` apart, with the last one a second ago. */
function events(count, everyMs, fields) {
  return Array.from({ length: count }, (_, index) => ({
    rebalance: index + 1,
    cause: "left",
    ageMs: 1000 + (count - 1 - index) * everyMs,
    ...member,
    assignor: "range",
    reason: "",
    membershipMs: everyMs / 2,
    leftEmpty: false,
    ...fields,
  }));
}

function stall(fields = {}) {
  const waiting = { offset: 42, waitedMs: 40_000 };
  const times = { unmovedMs: 40_000, ownedMs: 10 * MINUTE, pauseMs: 5000, lag: 10, advance: 1 };
  const own = { topic: "orders", partition: 2, offset: 41, ...member, ...times, isRepeated: false, waiting, ...fields };
  return { memberUnmovedMs: own.unmovedMs, ...own };
}

const findings = (facts) =>
  groupFindings({
    group: "g",
    surveyedAtMs: Date.UTC(2027, 0, 1, 12),
    history: "kept",
    events: [],
    stalls: [],
    pastStalls: [],
    ...facts,
  });

test.each([
  { stoodStill: 2, membership: 60, isStuck: false },
  { stoodStill: 5, membership: 60, isStuck: true },
  { stoodStill: 20, membership: 60, isStuck: false },
  { stoodStill: 20, membership: 5, isStuck: true },
])("a member that leaves without a reason counts as hung only near its poll interval: %o", (minutes) => {
  const unmovedMs = minutes.stoodStill * MINUTE + 1000;
  const left = events(1, 0, { timeoutMs: 5 * MINUTE, leftEmpty: true, membershipMs: minutes.membership * MINUTE });
  const stalls = [stall({ unmovedMs, goneMs: 1000, waiting: { offset: 42, waitedMs: unmovedMs } })];
  expect(findings({ events: left, stalls }).map(({ code }) => code)).toEqual(
    minutes.isStuck ? ["partition-stuck"] : [],
  );
});

test("a crash loop gets its count, client and reason", () => {
  expect(findings({ group: "it's", events: events(6, 10_000, { reason: "closed" }) })).toEqual([
    {
      severity: "warning",
      code: "group-rebalancing",
      group: "it's",
      message:
        "Group it's has rebalanced 6 times in the last 51 seconds. A member left at least 6 times, most recently " +
        'client "shop" at 10.0.0.7, 1 second ago, saying "closed".',
      fix: expect.stringContaining("why it stops or crashes"),
      commands: [String.raw`odradek groups describe --activity 'it'\''s'`],
    },
  ]);
});

test.each([
  ["poll-interval", "range", "Raise max.poll.interval.ms (now 6 seconds)"],
  ["rejoin-timeout", "range", "Raise max.poll.interval.ms (now 6 seconds)"],
  ["rejoin-timeout", "RoundRobinAssigner", "Raise rebalanceTimeout (now 6 seconds)"],
  ["session-expired", "RoundRobinAssigner", "Raise sessionTimeout (now 6 seconds)"],
  ["session-expired", "range", "raise session.timeout.ms (now 6 seconds)"],
  ["session-expired", "", "raise the group's consumer.session.timeout.ms (now 6 seconds)"],
])("three times %s with the assignor '%s' names the setting", (cause, assignor, cure) => {
  const evictions = (count) => events(count, 7 * MINUTE, { cause, assignor, timeoutMs: 6000, leftEmpty: true });
  expect(findings({ events: evictions(3) })[0].fix).toContain(cure);
  expect(findings({ events: evictions(2) })).toEqual([]);
});

test.each([
  ["members that overlapped", events(40, 1000, { membershipMs: 5 * MINUTE })],
  ["members that an earlier coordinator saw join", events(40, 1000, { membershipMs: undefined })],
  ["a job in an otherwise empty group", events(25, MINUTE, { leftEmpty: true })],
  [
    "trouble that ended over ten minutes ago",
    events(9, 1000).map((each) => ({ ...each, ageMs: each.ageMs + 11 * MINUTE })),
  ],
  [
    "cooperative rounds after each joining",
    events(40, 1000, { membershipMs: undefined }).map((each, at) => ({
      ...each,
      cause: at % 3 ? "rejoined" : "joined",
    })),
  ],
  [
    "twenty members that change their subscription once",
    events(20, 1000, { cause: "subscription", membershipMs: undefined }).map((each, at) => ({
      ...each,
      memberId: `m${at}`,
    })),
  ],
])("no finding for %s", (_name, history) => {
  expect(findings({ events: history })).toEqual([]);
});

test("a stuck member gets its time and the command for the records around its offset", () => {
  expect(findings({ stalls: [stall()] })).toMatchObject([
    {
      code: "partition-stuck",
      topic: "orders",
      partition: 2,
      offset: 42,
      message:
        'Group g is stuck: client "shop" at 10.0.0.7 has not advanced in any partition for 40 seconds, since ' +
        "2027-01-01T11:59:20Z. Records wait in orders-2, the oldest for at least 40 seconds.",
      commands: ["odradek consume orders --partition 2 --offset 40 --max 2 --to-end --json"],
    },
  ]);
  expect(findings({ stalls: [stall({ topic: "-t" })] })[0].commands[0]).toMatch(/ -- -t$/);
  expect(findings({ stalls: [stall({ offset: 0 })] })[0].commands[0]).toContain("--offset 0 --max 1 ");
});

test.each([
  ["nothing waits", { waiting: undefined }],
  ["the record is new", { unmovedMs: 60 * MINUTE, waiting: { offset: 42, waitedMs: 29_000 } }],
  ["the offset has moved", { unmovedMs: 29_000 }],
  ["its member has advanced elsewhere", { memberUnmovedMs: 29_000 }],
  ["the member is new", { ownedMs: 29_000 }],
  ["the group commits every 15 seconds", { pauseMs: 15_000 }],
  ["its habit is unknown", { pauseMs: undefined }],
])("a partition is not stuck if %s", (_name, fields) => {
  expect(findings({ stalls: [stall(fields)] })).toEqual([]);
});

test.each([
  ["a single commit at the time of the default timer", { pauseMs: undefined, isAutomatic: true }, true],
  ["a single commit at another time", { pauseMs: undefined }, false],
  ["quick commits of 200 records, and 199 unread ones", { pauseMs: 20, advance: 200, lag: 199 }, false],
  ["quick commits of 200 records, and 200 unread ones", { pauseMs: 20, advance: 200, lag: 200 }, true],
  ["a repeated commit, and few unread records", { advance: 200, lag: 1, isRepeated: true }, true],
])("after %s, a standstill is a finding or else a note", (_name, fields, isStuck) => {
  const facts = { group: "g", events: [], stalls: [stall(fields)], pastStalls: [] };
  expect(findings(facts)).toHaveLength(isStuck ? 1 : 0);
  expect(undecidedGroups([facts])).toEqual(isStuck ? [] : ["g"]);
});

test("with a lag of one, the fix names the commit of a record's own offset", () => {
  expect(findings({ stalls: [stall({ lag: 1 })] })[0].fix).toContain("offset plus one");
  expect(findings({ stalls: [stall()] })[0].fix).not.toContain("plus one");
});

test("a lone member that restarts ten times in five minutes is found", () => {
  expect(findings({ events: events(10, 5000, { leftEmpty: true }) })).toMatchObject([{ code: "group-rebalancing" }]);
  expect(findings({ events: events(9, 5000, { leftEmpty: true }) })).toEqual([]);
});

test("a consumer that keeps restarting is stuck, but only restarts since the record came count", () => {
  const stalls = [stall({ ownedMs: 1000, pauseMs: undefined })];
  expect(findings({ stalls, events: events(3, 10_000, { leftEmpty: true }) })[0].message).toContain(
    "restarted 3 times",
  );
  expect(findings({ stalls, events: events(20, MINUTE, { leftEmpty: true }) })).toEqual([]);
});

test("each stuck member gets one finding, with the offsets that moved last first", () => {
  const stalls = Array.from({ length: 60 }, (_, partition) =>
    stall({ partition, unmovedMs: 45_000, memberUnmovedMs: 40_000 }),
  );
  stalls[55] = stall({ partition: 55, lag: 0, waiting: undefined });
  const found = findings({ stalls: [...stalls, stall({ memberId: "other", partition: 60 })] });
  expect(found.map(({ committed }) => [committed[0].partition, committed.length])).toEqual([
    [55, 50],
    [60, 1],
  ]);
  expect(found[0].fix).toContain("50 of 60 offsets");
});

test("a past finding says when it was last seen, and keeps the commands", () => {
  expect(findings({ pastStalls: [stall({ seenAgoMs: 2 * MINUTE })] })).toMatchObject([
    {
      code: "partition-stuck",
      isPast: true,
      message:
        'Group g was stuck 2 minutes ago, and has not moved on in orders-2. By then, client "shop" at 10.0.0.7 had not ' +
        "advanced in any partition for 40 seconds, since 2027-01-01T11:57:20Z.",
      commands: ["odradek consume orders --partition 2 --offset 40 --max 2 --to-end --json"],
    },
  ]);
});
