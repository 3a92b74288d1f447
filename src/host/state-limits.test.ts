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
    const state = {
      bytes: 0,
      limit: pool.add(name, { bytes: () => state.bytes }),
      add(client, demand = "new") {
        const isAdmitted = state.limit.admits(client, demand, ENTRY);
        if (isAdmitted) state.bytes += ENTRY;
        return isAdmitted;
      },
      flood(clientOf, demand = "new") {
        for (let count = 0; state.add(clientOf(count), demand); count++);
      },
    };
    return state;
  };
  return { pool, kind, host, wait: () => world.run({ forMs: 1000 }) };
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
  expect(groups.bytes).toBeGreaterThan(0.1 * pool.bytes);
});

test("a flood from ever new addresses ends at the reserve", () => {
  const { pool, kind } = setUp();
  const groups = kind("groups");
  groups.flood((count) => user("ANONYMOUS", `address-${count}`));
  expect(pool.fill).toBeCloseTo(Fill.reserve, 2);
  expect(groups.limit.holders().length).toBeLessThanOrEqual(1000);
});

test("a kind has its minimum when loaded state exceeds the pool", () => {
  const { pool, kind } = setUp();
  kind("groups").bytes = 2 * pool.bytes;
  const acls = kind("acls");
  acls.flood(() => user("admin"));
  expect(acls.bytes).toBe(60_000);
  expect(acls.limit.refusal).toMatch(/acls is full, mostly with groups.*delete unused groups/);
});

test("a client that keeps replacing a few entries does not become the largest holder", async () => {
  const { kind, wait } = setUp();
  const znodes = kind("znodes");
  znodes.flood(() => user("alice"));
  for (let second = 0; second < 200; second++) {
    await wait();
    for (let lock = 0; lock < 50; lock++) expect(znodes.add(user("bob"))).toBe(true);
    znodes.bytes -= 50 * ENTRY;
  }
  expect(znodes.add(user("alice"))).toBe(false);
});

test("the largest holders are reported, and forgotten once their state is deleted", async () => {
  const { pool, kind, host, wait } = setUp();
  const groups = kind("groups");
  const names = () => parsePressure(formatPressure(host.memory, pool))?.[0].holders.map(({ name }) => name);
  groups.add(user("bob"));
  expect(names()).toBeUndefined();
  groups.flood(() => user("CN=Zoë, O=a b"));
  await wait();
  expect(names()).toEqual(["User:CN=Zoë, O=a b", "User:bob"]);
  groups.bytes /= 2;
  await wait();
  groups.flood(() => user("carol"));
  expect(names()).toEqual(["User:carol"]);
});
