// @tier gate
import { expect, test } from "vitest";
import { backupClusters } from "../../../../test/support/simulated/backup-clusters.ts";
import { deletePartitionRecords } from "../../../admin/partitions.ts";
import { protectionSupport } from "../../../admin/protection.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { alterConfigs } from "../../../kafka/protocol/messages/alter-configs.ts";

const LIFT = "odradek topics alter t --set odradek.protected=false";

test("a protected topic keeps its records until the protection is lifted in a step of its own", async () => {
  const { source, world } = await backupClusters();
  const { client, cluster } = source.admin;
  await source.succeed("topics create t -p 1 -c retention.ms=-1 -c odradek.protected=true");
  await source.write("t", "a b");
  expect(await world.settle(protectionSupport(cluster))).toBe("enforced");
  for (const command of [
    "delete t",
    "delete t --dry-run",
    "trim t --all",
    "alter t --set retention.bytes=5",
    "alter t --unset retention.ms",
    "alter t --set cleanup.policy=compact --dry-run",
    "alter t --set retention.ms=5 --set odradek.protected=false",
  ])
    expect(await source.odradek(`topics ${command}`)).toMatchObject({ stderr: expect.stringContaining(LIFT) });
  const trim = () => world.settle(deletePartitionRecords(client, [{ topic: "t", partition: 0, offset: 1 }], 5000));
  expect(await trim()).toMatchObject([{ code: ErrorCode.POLICY_VIOLATION }]);

  const replace = async (configs) => {
    const request = { resources: [{ resourceType: 2, resourceName: "t", configs }], validateOnly: false };
    return (await world.settle(client.send("any", alterConfigs, () => request))).response.responses[0].errorCode;
  };
  expect(await replace([])).toBe(ErrorCode.POLICY_VIOLATION);
  expect(await replace([{ name: "retention.ms", value: "-1" }])).toBe(ErrorCode.NONE);
  expect(await source.configs("t")).toEqual({ "retention.ms": "-1", "odradek.protected": "true" });
  // MirrorMaker copies the others, also to Apache's brokers.
  const [{ entries }] = await world.settle(
    cluster.describeConfigs([{ type: "topic", name: "t" }], { synonyms: false }),
  );
  expect(entries.filter(({ readOnly }) => readOnly).map(({ name }) => name)).toEqual(["odradek.protected"]);
  await source.succeed("topics alter t --partitions 2 --set segment.ms=60000");

  await source.succeed(LIFT.replace("odradek ", ""));
  expect(await trim()).toMatchObject([{ code: ErrorCode.NONE }]);
  await source.succeed("topics delete t");
});
