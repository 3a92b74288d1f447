// @tier gate
import { expect, test } from "vitest";
import { PRODUCER } from "../../../test/support/simulated/backup-clusters.ts";
import { standbySites } from "../../../test/support/simulated/standby-sites.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";

test("a delayed group keeps the input that Kafka Streams has trimmed, until its output has arrived", async () => {
  const { source, target, world, follow, statusWhen } = await standbySites();
  const input = "app-repartition";
  await source.succeed(`topics create ${input} --partitions 1 --config retention.ms=-1`);
  await source.succeed("topics create results --partitions 1");
  await source.write(input, "a b c");
  await source.commit("app", input, 1);
  await follow("--timeout 2s --whole-timeout 1s");

  const other = new TransactionalProducer(source.admin.client, { ...PRODUCER, transactionalId: "other" });
  await world.settle(other.init().then(() => other.begin()));
  await world.settle(other.send({ topic: "results", partition: 0, key: null, value: Buffer.from("open") }));
  await source.write("results", "b c");
  await source.commit("app", input, 3);
  await source.succeed(`topics trim ${input} --before-offset 3`);
  const trimmed = new Date(source.admin.client.host.clock.wallMs()).toISOString();
  const { differences } = await statusWhen(({ partialCut }) => partialCut?.time > trimmed);
  expect([await target.values(input), await target.offsets("app"), differences]).toEqual(["b c", `${input}-0@1`, []]);

  await world.settle(other.abort());
  await statusWhen(({ partialCut }) => partialCut === null);
  expect([await target.values(input), await target.offsets("app")]).toEqual(["", `${input}-0@3`]);
});
