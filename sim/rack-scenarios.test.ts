import { expect, test } from "vitest";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { findCoordinator } from "../src/kafka/protocol/messages/find-coordinator.ts";
import { movingCluster } from "../test/support/simulated/moving-cluster.ts";

const rackOf = (id: number): number => id % 3;

test("with odradek.one.replica.per.rack, no partition gets two replicas in a rack while another rack is down", async () => {
  const settings = ["odradek.one.replica.per.rack=true", "offsets.topic.replication.factor=3"];
  const { brokers, world, admin, odradek, partitions } = await movingCluster(6, settings, 0);
  const start = async (ids: readonly number[]): Promise<void> => {
    for (const id of ids) brokers.launch(id, [`broker.rack=host-${rackOf(id)}`]);
    await brokers.whenAllRunning();
    await world.run({ forMs: 1000 });
  };
  const findGroup = async (): Promise<number> => {
    const request = () => ({ key: "group", keyType: 0 });
    const sent = admin.client.send(1, findCoordinator, request, { versions: { first: 1, last: 3 } });
    return (await world.settle(sent)).response.errorCode;
  };
  const refused = { stderr: expect.stringContaining("replicas need as many racks") };
  await start(brokers.ids);
  expect(await odradek("topics create t --partitions 6 --replication-factor 3")).toMatchObject({ code: 0 });
  expect(await odradek("topics create wide --replication-factor 4")).toMatchObject(refused);

  for (const id of [3, 6]) await brokers.stop(id);
  await world.run({ forMs: 1000 });
  expect(await odradek("topics create u --replication-factor 3")).toMatchObject(refused);
  expect(await odradek("topics alter t --partitions 12")).toMatchObject({ code: 0 });
  expect(await findGroup()).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE);
  await world.run({ forMs: 1000 });
  expect(await partitions()).toHaveLength(12);

  await start([3, 6]);
  await findGroup();
  await world.run({ forMs: 1000 });
  const racks = (await partitions()).map(({ replicas }) => new Set(replicas.map(rackOf)).size);
  expect(racks).toEqual(Array(12 + 3).fill(3));
});
