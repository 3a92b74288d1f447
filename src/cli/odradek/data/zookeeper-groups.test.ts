import { expect, test } from "vitest";
import { writeConsumerZnodes } from "../../../../test/support/clusters/zookeeper-group.ts";
import { simulatedCommands } from "../../../../test/support/commands/simulated-commands.ts";
import { ZooKeeperClient } from "../../../zookeeper/client/client.ts";

async function withGroups() {
  const commands = await simulatedCommands();
  const { world, clientNode, succeed } = commands;
  await succeed("topics create t -p 2");
  await succeed("produce t --partition 0", "a\nb\nc");
  const client = new ZooKeeperClient(clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 10_000 });
  client.start();
  await world.settle(
    writeConsumerZnodes(client, {
      "billing/ids/app-1": "{}",
      "billing/ids/app-2": "{}",
      "billing/owners/t/0": "app-1-0",
      "billing/owners/t/1-1": "app-2",
      "billing/offsets/t/0": "1",
      "billing/offsets/t/1": "damaged",
      "old/offsets/deleted/0": "5",
    }),
  );
  return { ...commands, client };
}

test("describes groups in ZooKeeper, and lists them only on request", async () => {
  const { odradek, succeed } = await withGroups();
  expect(await succeed("groups describe billing old")).toMatch(
    /billing +t +0 +1 +3 +2 +app-1 .*billing +t +1 +- +0 +0 +app-2 .*old +deleted +0 +5 +- +- /s,
  );
  expect(await succeed("groups describe billing --members --verbose")).toMatch(/app-1 +- +- +1 +t\(0\)/);
  expect(await succeed("groups describe billing --state")).toMatch(/billing +ZooKeeper +Stable +2\n/);
  expect(JSON.parse(await succeed("groups describe billing --json"))).toMatchObject([
    {
      type: "zookeeper",
      members: [{ consumerId: "app-1" }, { consumerId: "app-2" }],
      offsets: [{ committed: 1, end: 3 }, { end: 0 }],
    },
  ]);
  expect(await odradek("groups list --json")).toEqual({ code: 0, stdout: "[]\n", stderr: "" });
  expect(await odradek("groups list")).toEqual({
    code: 0,
    stdout: "",
    stderr: expect.stringContaining("lists: billing, old"),
  });
  expect(await succeed("groups list --in-zookeeper --type --state")).toMatch(
    /billing +ZooKeeper +Stable\nold +ZooKeeper +Empty/,
  );
  expect((await odradek("groups describe ..")).stderr).toMatch(/^group \.\. does not exist\n/);
});

test("tells a group of the brokers from one in ZooKeeper with the same name", async () => {
  const { odradek, succeed } = await withGroups();
  expect((await odradek("groups describe billing/offsets")).stderr).toContain("does not exist");
  expect((await odradek("groups delete billing")).stderr).toContain("billing, which this command does not change");
  expect((await odradek("groups reset billing --topic t --to-latest --execute")).stderr).toMatch(
    /billing, which this command does not reset.*\n.*a separate group/,
  );
  expect(await odradek("groups describe billing")).toMatchObject({
    stdout: expect.stringMatching(/t +0 +3 +3 +0 /),
    stderr: expect.stringContaining("add --in-zookeeper"),
  });
  expect(await succeed("groups describe billing --in-zookeeper")).toMatch(/t +0 +1 +3 +2 /);
});

test("says why it cannot read a group", async () => {
  const { odradek, succeed, world, client } = await withGroups();
  const expectFailure = async (line: string, reason: RegExp) =>
    expect(await odradek(`groups ${line}`)).toMatchObject({
      code: 1,
      stdout: "",
      stderr: expect.stringMatching(reason),
    });
  await world.settle(client.setACL("/consumers/old/offsets", [{ perms: 2, id: { scheme: "world", id: "anyone" } }]));
  await expectFailure("describe old", /its ACLs hide it/);
  expect(await succeed("groups list --in-zookeeper --state")).toMatch(/old +Unknown/);
  await expectFailure("list --in-zookeeper --zookeeper zookeeper:2181/other", /ZooKeeper holds no cluster/);
  await expectFailure("describe billing --zookeeper zookeeper:1", /no ZooKeeper member reachable at zookeeper:1/);

  await succeed("groups describe billing");
  await succeed("acls add --principal ANONYMOUS --operation ClusterAction --cluster");
  await expectFailure("describe billing", /not checked.*--zookeeper.*does not exist on the brokers/s);
  expect(await odradek("groups list")).toEqual({ code: 0, stdout: "", stderr: "" });
  expect(await succeed("groups describe billing --zookeeper zookeeper:2181")).toContain("app-1");
});
