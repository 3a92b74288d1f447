// @tier gate
import { expect, test } from "vitest";
import { PRODUCER } from "../../../test/support/simulated/backup-clusters.ts";
import { standbySites } from "../../../test/support/simulated/standby-sites.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";

const IMPATIENT = "--timeout 2s --whole-timeout 1s";

/** Writes a record in a transaction, and leaves that open. */
async function begin({ source, world }, transactionalId: string, topic: string) {
  const producer = new TransactionalProducer(source.admin.client, { ...PRODUCER, transactionalId });
  await world.settle(producer.init().then(() => producer.begin()));
  await world.settle(producer.send({ topic, partition: 0, key: null, value: Buffer.from(transactionalId) }));
  return { commit: () => world.settle(producer.commit()), abort: () => world.settle(producer.abort()) };
}

/** The status once the standby has an incomplete cut of a run that has not begun yet. */
function nextPartialCut({ source, statusWhen }) {
  const now = new Date(source.admin.client.host.clock.wallMs()).toISOString();
  return statusWhen(({ partialCut }) => partialCut?.time > now);
}

test.each([
  ["app-repartition", -1],
  ["app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic", -1],
  ["app-join-subscription-registration-topic", -1],
  ["orders", 604_800_000],
])("a delayed group keeps its trimmed input in %s until its output has arrived", async (input, retention) => {
  const sites = await standbySites();
  const { source, target } = sites;
  await source.succeed(`topics create ${input} --partitions 1 --config retention.ms=${retention}`);
  await source.succeed("topics create results --partitions 1");
  await source.write(input, "a b c");
  await source.commit("app", input, 1);
  await sites.follow(IMPATIENT);

  const other = await begin(sites, "other", "results");
  await source.write("results", "b c");
  await source.commit("app", input, 3);
  await source.succeed(`topics trim ${input} --before-offset 3`);
  const { differences } = await nextPartialCut(sites);
  expect([await target.values(input), await target.offsets("app"), differences]).toEqual(["b c", `${input}-0@1`, []]);

  await other.abort();
  const { ok } = await sites.statusWhen(({ partialCut }) => partialCut === null);
  expect([await target.values(input), await target.offsets("app"), ok]).toEqual(["", `${input}-0@3`, true]);
});

test("a delayed group stays before records that only the standby still has", async () => {
  const sites = await standbySites();
  const { source, target } = sites;
  for (const name of ["orders", "results"])
    await source.succeed(`topics create ${name} --partitions 1 --config retention.ms=-1`);
  await source.write("orders", "a b c");
  await source.commit("g", "orders", 1);
  await sites.follow(IMPATIENT);
  await begin(sites, "other", "results");
  await source.write("results", "b c");
  await source.commit("g", "orders", 3);
  await source.succeed("topics trim orders --before-offset 3");
  await nextPartialCut(sites);
  expect([await target.values("orders"), await target.offsets("g")]).toEqual(["a b c", "orders-0@1"]);
});

test.each([
  ["reset", ({ source }) => source.commit("g", "orders", 0)],
  ["deleted", ({ source, world }) => world.settle(source.admin.groups.delete(["g"]))],
])("a group that was %s does not pass the output that it writes again", async (_, rewind) => {
  const sites = await standbySites();
  const { source, target } = sites;
  for (const name of ["orders", "results"]) await source.succeed(`topics create ${name} --partitions 1`);
  await source.write("orders", "a b c d");
  await source.commit("g", "orders", 1);
  await sites.follow(IMPATIENT);
  const first = await begin(sites, "first", "results");
  await source.write("results", "earlier");
  await source.commit("g", "orders", 4);
  await nextPartialCut(sites);
  const second = await begin(sites, "second", "results");
  await source.write("results", "other");
  await rewind(sites);
  await nextPartialCut(sites);
  await source.write("results", "again");
  await source.commit("g", "orders", 3);
  await nextPartialCut(sites);
  expect(await target.offsets("g")).toBe("orders-0@0");

  // The standby then gets all records of a reading from before the group went back.
  await first.abort();
  await nextPartialCut(sites);
  expect([await target.values("results"), await target.offsets("g")]).toEqual(["earlier", "orders-0@0"]);
  await second.abort();
  await sites.statusWhen(({ partialCut }) => partialCut === null);
  expect(await target.offsets("g")).toBe("orders-0@3");
});

test("a topic goes on although it once had a transaction", async () => {
  const sites = await standbySites();
  const { source, target } = sites;
  for (const name of ["events", "stuck"]) await source.succeed(`topics create ${name} --partitions 1`);
  await (await begin(sites, "old", "events")).commit();
  await sites.follow(IMPATIENT);
  await begin(sites, "hanging", "stuck");
  await source.write("stuck", "behind");
  await source.write("events", "plain");
  const { doubt } = await nextPartialCut(sites);
  expect([await target.values("events"), doubt]).toEqual(["old plain", null]);
});

test("a cut stays whole while the source cannot pause transactions, and completes none", async () => {
  const sites = await standbySites({ source: 2 });
  const { source, target, brokers } = sites;
  for (const name of ["__consumer_offsets", "events"])
    await source.succeed(`topics create ${name} --replica-assignment 1`);
  await source.succeed("topics create __transaction_state --replica-assignment 2");
  await (await begin(sites, "old", "events")).commit();
  await sites.follow(IMPATIENT);
  brokers.kill(2);
  await sites.world.run({ forMs: 30_000 });
  await source.write("events", "plain");
  const now = new Date(source.admin.client.host.clock.wallMs()).toISOString();
  const { doubt } = await sites.statusWhen(({ cut }) => cut > now);
  expect([await target.values("events"), doubt]).toEqual(["old plain", null]);
});
