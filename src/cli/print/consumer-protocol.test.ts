import { expect, test } from "vitest";
import { createTopicsOf } from "../../../test/support/requests/authorization-table.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { adminOf } from "../../admin/admin.ts";
import { groupMemberRows, groupOffsetRows, groupStateRows, listGroups, resetGroup } from "../../admin/groups.ts";
import { groupDetail, groupSummaries } from "../../console/views/groups.ts";
import { apis } from "../../kafka/protocol/apis.ts";
import { printable } from "../../lib/text/printable.ts";
import { groupMembers, groupState, groupTypes } from "./groups.ts";

test("a group of the consumer protocol is shown with its epochs and targets, and is reset once it is empty", async () => {
  const brokers = await SimulatedBrokers.start(1, [
    "offsets.topic.replication.factor=1",
    "offsets.topic.num.partitions=1",
  ]);
  const { world } = brokers;
  const admin = adminOf(brokers.client(), 10_000);
  const request = createTopicsOf("t");
  await brokers.send(1, apis.createTopics, 7, {
    ...request,
    topics: request.topics.map((topic) => ({ ...topic, numPartitions: 2 })),
  });
  await world.settle(admin.groups.coordinator("g"));
  const beat = async (memberId: string, memberEpoch: number): Promise<void> => {
    await world.run({ forMs: 2000 });
    const joining = memberEpoch === 0 && {
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: ["t"],
      topicPartitions: [],
    };
    const response = await brokers.send(1, apis.consumerGroupHeartbeat, 1, {
      groupId: "g",
      memberId,
      memberEpoch,
      ...joining,
    });
    expect(response.errorCode).toBe(0);
  };
  await beat("a", 0);
  await beat("b", 0);

  const words = (text: Parameters<typeof printable>[0]): string => printable(text).trim().replace(/ +/g, " ");
  const [state] = await world.settle(groupStateRows(admin, ["g"]));
  const [members] = await world.settle(groupMemberRows(admin, ["g"]));
  const epoch = state?.groupEpoch;
  expect(words(groupTypes(await world.settle(listGroups(admin)), { withState: true }))).toBe(
    "GROUP TYPE STATE\ng Consumer Reconciling",
  );
  expect(state && words(groupState(state))).toContain(`uniform Reconciling Consumer ${epoch} ${epoch} 2`);
  expect(words(groupMembers(members?.rows ?? [], { verbose: true }))).toMatch(
    new RegExp(`TARGET-ASSIGNMENT\\ng a .* t\\(0,1\\) t\\(\\d\\)\\ng b .* 0 ${epoch} - t\\(\\d\\)$`),
  );
  expect(await world.settle(groupSummaries(admin))).toMatchObject([{ id: "g", type: "consumer", members: 2 }]);
  expect((await world.settle(groupDetail(admin, "g"))).epochs).toEqual({ group: epoch, assignment: epoch });

  const reset = () =>
    world.settle(resetGroup(admin, "g", { kind: "topics", topics: ["t"] }, { kind: "to-earliest" }, { execute: true }));
  expect((await reset()).active).toBe("Reconciling");
  await beat("a", -1);
  await beat("b", -1);
  expect((await reset()).active).toBeUndefined();
  const [offsets] = await world.settle(groupOffsetRows(admin, ["g"]));
  expect(offsets).toMatchObject({
    state: "Empty",
    rows: [
      { committed: 0, end: 0 },
      { committed: 0, end: 0 },
    ],
  });
});
