// @tier release
import { expect, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { appendValues } from "../../../../test/support/simulated/group-lag.ts";
import { ScriptedMember } from "../../../../test/support/simulated/scripted-member.ts";
import { OFFSETS, TransactionCluster } from "../../../../test/support/simulated/transaction-cluster.ts";
import { adminOf } from "../../../admin/admin.ts";
import { describeGroups } from "./describe-groups.ts";
import { noteActivity } from "./group-activity.ts";

/** Group g is stuck at offset 1, after a member has left with a hostile reason. */
async function stuckGroup() {
  const cluster = await TransactionCluster.start(1);
  const { brokers } = cluster;
  const { world } = brokers;
  const { host } = brokers.clientNode;
  await cluster.createTopic("t", [1]);
  const client = brokers.client({ clientId: "app\u001b[2J" });
  await world.settle(appendValues(client, "t", ["a", "b"], { timestamp: host.clock.wallMs() - 3_600_000 }));
  const member = new ScriptedMember(client, { protocol: "classic", groupId: "g" });
  await world.settle(member.join().then(() => member.leave("bye\n\u001b[31m")));
  await world.settle(member.join());
  for (let count = 0; count < 9; count++) await world.run({ forMs: 5000 }).then(() => world.settle(member.commit(1)));
  const describe = async (options, terminal?) => {
    const io = Object.assign(new PrintedIo(host), { terminal });
    const code = await world.settle(describeGroups(["g"], { bootstrap: "kafka1:9092", timeout: 5000, ...options }, io));
    return { code, stdout: io.stdout, stderr: io.stderr };
  };
  return { cluster, world, host, client, describe };
}

test("groups describe warns on standard error, and adds to its output only with --activity", async () => {
  const { describe } = await stuckGroup();
  const plain = await describe({});
  expect([plain.code, plain.stdout.trim().split("\n").length]).toEqual([0, 2]);
  expect(plain.stderr).toMatch(/^warning: Group g is stuck: client "app\\u001b\[2J".* Records wait in t-0,/);
  expect(plain.stderr).toContain("    odradek consume t --partition 0 --offset 0 --max 2 --to-end --json\n");
  expect((await describe({}, process.stdout)).stderr).toContain("has a timestamp of 1 hour ago (offset 1 of t-0)");

  const json = await describe({ json: true });
  expect([JSON.parse(json.stdout)[0].activity, json.stderr]).toEqual([undefined, ""]);
  expect(JSON.parse((await describe({ json: true, activity: true })).stdout)[0].activity).toMatchObject({
    events: [{ cause: "joined" }, { cause: "left", reason: "bye\n\u001b[31m" }, { cause: "joined" }],
    findings: [{ code: "partition-stuck" }],
  });

  const { stdout } = await describe({ activity: true });
  expect(stdout).toContain(String.raw`left: "bye\n\u001b[31m"`);
  expect(stdout).toMatch(/^t +0 +1 +1 +1 hour +app\\u001b\[2J$/m);
  await expect(describe({ activity: true, state: true })).rejects.toThrow("--activity can't be used with");
});

test("the notes give up on a coordinator that does not respond", async () => {
  const { cluster, world, host, client } = await stuckGroup();
  world.net.partition([cluster.brokers.node(cluster.leaderId(OFFSETS))], [cluster.brokers.clientNode]);
  const io = new PrintedIo(host);
  const startMs = host.clock.monotonicMs();
  await world.settle(noteActivity(adminOf(client, 5000), ["g"], io));
  expect(io.stderr).toBe("");
  expect(host.clock.monotonicMs() - startMs).toBeLessThan(1600);
});

test("a member that has never committed gets a note with its first records, and no warning", async () => {
  const cluster = await TransactionCluster.start(1);
  const { world, clientNode } = cluster.brokers;
  const client = cluster.brokers.client();
  await cluster.createTopic("t", [1]);
  const member = new ScriptedMember(client, { protocol: "classic", groupId: "g" });
  await world.settle(member.join());
  const notes = async (options, terminal?) => {
    const io = Object.assign(new PrintedIo(clientNode.host), { terminal });
    await world.settle(describeGroups(["g"], { bootstrap: "kafka1:9092", timeout: 5000, ...options }, io));
    return io.stderr;
  };
  expect(await notes({ activity: true })).toBe("");
  await world.settle(appendValues(client, "t", ["a", "b"]));
  const note =
    /^note: Group g has never committed an offset in t-0.*\n +odradek consume t --partition 0 --offset 0 .*\n$/;
  expect(await notes({ activity: true })).toMatch(note);
  expect(await notes({}, process.stdout)).toMatch(note);
  expect(await notes({})).toMatch(/^total lag of g: unknown, up to 2, .*\n$/);
  await world.settle(member.leave());
  expect(await notes({ activity: true })).toMatch(/never committed an offset in t-0.* No member reads there now/);
});
