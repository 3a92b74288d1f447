import { expect, test } from "vitest";
import { formatPressure, parsePressure } from "./memory-pressure.ts";
import { World } from "./sim/world.ts";
import { Fill, STATE_KINDS, StatePool } from "./state-limits.ts";

const ENTRY = 1000;
const user = (name, clientHost = "10.0.0.1") => ({ principal: { name }, clientHost, clientId: null });

function setUp() {
  const world = new World({ seed: 1 });
  const host = { ...world.addNode("server").host, memory: { bytes: 2 ** 30, heapBytes: 8_000_000 } };
  const pool = new StatePool(host);
  const kind = (name) => {
    let nextKey = 0;
    const owners = new Map();
    const state = {
      bytes: 0,
      limit: pool.add(name, { bytes: () => state.bytes }),
      add(client, demand = "new") {
        const key = `entry-${nextKey++}`;
        if (!state.limit.admits(client, demand, { key, bytes: ENTRY, exists: () => owners.has(key) })) return false;
        owners.set(key, client.principal.name);
        state.bytes += ENTRY;
        return true;
      },
      remove(owner, count = Infinity) {
        const keys = [...owners.keys()].filter((key) => owners.get(key) === owner).slice(0, count);
        for (const key of keys) owners.delete(key);
        state.bytes -= keys.length * ENTRY;
      },
      flood(clientOf, demand = "new") {
        for (let count = 0; state.add(clientOf(count), demand); count++);
      },
    };
    return state;
  };
  return { pool, kind, host, wait: () => world.run({ forMs: 2000 }) };
}

test.each(Object.keys(STATE_KINDS))("one client may fill the whole pool with %s", (name) => {
  const { pool, kind } = setUp();
  kind(name).flood(() => user("alice"));
  expect(pool.fill).toBeCloseTo(1, 2);
});

test.each([
  ["a user on many machines", (count) => user("alice", `10.0.1.${count % 200}`), user("bob", "10.0.1.1")],
  ["an address", () => user("ANONYMOUS"), user("ANONYMOUS", "10.0.0.2")],
])("%s that floods three kinds leaves room for another", (_, flooder, other) => {
  const { kind } = setUp();
  const kinds = ["groups", "transactional_ids", "producers"].map(kind);
  for (const demand of ["new", "more"]) for (const one of kinds) one.flood(flooder, demand);
  for (const one of kinds) expect([one.add(other), one.add(flooder(0))]).toEqual([true, false]);
});

test("a flood of one kind does not stop other kinds from the same client", () => {
  const { pool, kind } = setUp();
  kind("transactional_ids").flood(() => user("apps"));
  const groups = kind("groups");
  groups.flood(() => user("apps"));
  expect(groups.bytes).toBeGreaterThan(0.03 * pool.bytes);
});

test("a flood from ever new addresses ends at the reserve", () => {
  const { pool, kind } = setUp();
  const groups = kind("groups");
  groups.flood((count) => user("ANONYMOUS", `address-${count}`));
  expect(pool.fill).toBeCloseTo(Fill.reserve, 2);
  expect(groups.limit.holders()).toEqual([]);
});

test("a job that floods from ten addresses in turn leaves room, also for a client that holds a fifth", () => {
  const { pool, kind } = setUp();
  const groups = kind("groups");
  while (pool.fill < 0.2) groups.add(user("bob"));
  for (let pod = 0; pod < 10; pod++) groups.flood(() => user("ANONYMOUS", `10.0.1.${pod}`));
  expect(pool.fill).toBeLessThan(Fill.reserve - 0.02);
  expect(groups.add(user("bob"))).toBe(true);
});

test("a kind has its minimum when loaded state exceeds the pool", () => {
  const { pool, kind } = setUp();
  kind("groups").bytes = 2 * pool.bytes;
  const acls = kind("acls");
  acls.flood(() => user("admin"));
  expect(acls.bytes).toBe(60_000);
  expect(acls.limit.refusal).toMatch(/acls is full, mostly with groups.*delete unused groups/);
});

test("a slow leak is told from a client that removes as much as it adds", async () => {
  const { kind, wait } = setUp();
  const groups = kind("groups");
  for (let count = 0; count < 400; count++) groups.add(user("tidy"));
  for (let round = 0; round < 100; round++) {
    await wait();
    groups.remove("tidy", 40);
    for (let count = 0; count < 40; count++) expect(groups.add(user("tidy"))).toBe(true);
    for (let count = 0; count < 40; count++) groups.add(user("leak"));
  }
  expect(groups.add(user("leak"))).toBe(false);
  const [leak, tidy] = groups.limit.holders();
  expect([leak.name, tidy.name]).toEqual(["User:leak", "User:tidy"]);
  expect(leak.bytes / (groups.bytes - 400 * ENTRY)).toBeCloseTo(1, 1);
});

test("the largest holders are reported, and forgotten once their state is deleted", async () => {
  const { pool, kind, host, wait } = setUp();
  const groups = kind("groups");
  const names = () => parsePressure(formatPressure(host.memory, pool))?.[0].holders.map(({ name }) => name);
  while (pool.fill < 0.1) groups.add(user("bob"));
  groups.add(user("small"));
  expect(names()).toBeUndefined();
  groups.flood(() => user("CN=Zoë, O=a b"));
  await wait();
  expect(names()).toEqual(["User:CN=Zoë, O=a b", "User:bob"]);
  groups.remove("CN=Zoë, O=a b");
  await wait();
  groups.flood(() => user("carol"));
  expect(names()).toEqual(["User:carol", "User:bob"]);
});

test("one holder's routine growth leaves some of the reserve, and that of many ends at the margin", () => {
  const { pool, kind } = setUp();
  const members = kind("group_members");
  members.flood(() => user("alice"), "routine");
  expect(pool.fill).toBeCloseTo(1.1, 1);
  expect(members.add(user("bob"))).toBe(true);
  members.flood((count) => user(`user-${count}`), "routine");
  expect(pool.fill).toBeCloseTo(Fill.reserve + 0.05, 2);
});

test("routine growth has its margin after each load that exceeds the pool", () => {
  const { pool, kind } = setUp();
  const members = kind("group_members");
  for (const loaded of [2, 3]) {
    members.bytes = loaded * pool.bytes;
    pool.reclaim();
    members.flood(() => user(`user-${loaded}`), "routine");
    expect(members.bytes / pool.bytes).toBeCloseTo(loaded + 0.05, 2);
  }
});

function withHistories() {
  const { pool, kind } = setUp();
  const histories = { size: 0 };
  pool.addOptional({ kind: "histories", bytes: () => histories.size, clear: () => (histories.size = 0) });
  while (pool.admitsOptional(ENTRY)) histories.size += ENTRY;
  return { pool, kind, histories };
}

test("optional state is dropped before the pool is near its limit, and takes no room from other kinds", () => {
  const { pool, kind, histories } = withHistories();
  expect(histories.size / pool.bytes).toBeCloseTo(Fill.recovered, 2);
  const groups = kind("groups");
  while (groups.add(user("alice")))
    if (histories.size > 0) expect(pool.usedBytes + histories.size).toBeLessThan(Fill.near * pool.bytes);
  expect(histories.size).toBe(0);
  expect(pool.fill).toBeCloseTo(1, 2);
  expect(pool.admitsOptional(1)).toBe(false);
});

test.each([
  ["after a load", (pool) => pool.reclaim()],
  ["when it next grows", (pool) => pool.admitsOptional(1)],
])("optional state gives way to state that did not ask for room, %s", (_, notice) => {
  const { pool, kind, histories } = withHistories();
  kind("groups").bytes = pool.bytes / 2;
  notice(pool);
  expect(histories.size).toBe(0);
});
