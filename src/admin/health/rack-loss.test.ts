import { expect, test } from "vitest";
import { rackFindings, rackNotes } from "./rack-advice.ts";
import { rackLosses, type RackLayout } from "./rack-loss.ts";

/** One letter for each server's rack, and "?" for an unknown one. */
const servers = (racks: string) =>
  racks.split("").map((rack, at) => ({ id: at + 1, rack: rack === "?" ? undefined : rack }));

const layout = (voters: string, brokers: string, topics: Record<string, number[]> = {}): RackLayout => ({
  voters: servers(voters),
  brokers: servers(brokers),
  partitions: Object.entries(topics).map(([topic, replicas]) => ({ topic, replicas, minIsr: 2 })),
});

test("says what each rack takes with it", () => {
  const topics = { orders: [1, 2], payments: [1, 2, 3], __consumer_offsets: [1, 3], __transaction_state: [3] };
  expect(rackLosses(layout("aab", "aab", topics))).toMatchObject([
    {
      stopsQuorum: true,
      lostTopics: ["orders"],
      unwritableTopics: ["payments"],
      groups: "unwritable",
      transactions: "survives",
    },
    { stopsQuorum: false, lostTopics: [], unwritableTopics: [], groups: "unwritable", transactions: "lost" },
  ]);
});

test.each([
  ["a", "a"],
  ["ab", "ab"],
  ["aabc", "a"],
  ["aabbc", ""],
  ["ab?", ""],
  ["", ""],
])("voters in %j depend on %j", (voters, racks) => {
  const fatal = rackLosses(layout(voters, "ab")).filter(({ stopsQuorum }) => stopsQuorum);
  expect(fatal.map(({ rack }) => rack).join("")).toBe(racks);
});

test("says nothing without racks, with one, or with those that deploy derives from hosts", () => {
  const brokers = [1, 2, 2001].map((id) => ({ id, rack: `host-${id % 1000}` }));
  const derived = { ...layout("", "", { orders: [1] }), brokers, voters: brokers.slice(0, 2) };
  for (const quiet of [layout("???", "???", { orders: [1] }), layout("aa?", "aaa", { orders: [1] }), derived])
    expect([rackLosses(quiet), rackFindings(quiet), rackNotes(quiet)]).toEqual([[], [], []]);
});

test("two rooms with four replicas get a note but no warning, and three rooms neither", () => {
  const [two, three] = [layout("abc", "aabb", { orders: [1, 2, 3, 4] }), layout("abc", "abc", { orders: [1, 2, 3] })];
  expect([rackFindings(two), rackFindings(three), rackNotes(three)]).toEqual([[], [], []]);
  expect(rackNotes(two)).toEqual([expect.stringContaining("rack a or b can hold all copies")]);
});

test("asks for the servers that a safe replication factor needs", () => {
  const defaults = [{ key: "default.replication.factor", factor: 3, minIsr: 2 }];
  expect(rackFindings({ ...layout("abc", "aaab", { orders: [1, 2, 4] }), defaults })).toMatchObject([
    {
      message: "The loss of rack a would stop writes with acks=all to orders.",
      fix: expect.stringContaining("first add 1 server to rack b."),
      commands: ["odradek topics alter orders --replication-factor 4", "odradek rebalance --execute"],
    },
    { fix: expect.stringContaining("first add 1 server to rack b. Set default.replication.factor=4") },
  ]);
});

test.each([
  ["ab", 2],
  ["abc", 3],
  ["aabb", 4],
])("advises brokers in the racks %s the factor %d, as the check of the replication settings does", (racks, factor) => {
  const defaults = [{ key: "default.replication.factor", factor: 1, minIsr: 1 }];
  expect(rackFindings({ ...layout("abc", racks, {}), defaults })).toMatchObject([
    { fix: expect.stringContaining(`Set default.replication.factor=${factor} `) },
  ]);
});
