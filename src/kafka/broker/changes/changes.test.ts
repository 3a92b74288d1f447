import { expect, test } from "vitest";
import { backupClusters } from "../../../../test/support/simulated/backup-clusters.ts";
import { deletePartitionRecords } from "../../../admin/partitions.ts";
import { withLevels } from "../../../host/log-levels.ts";
import { alterScramUser } from "../../client/admin/scram-users.ts";
import { createTopic } from "../../controller/create-topics.ts";
import { addAcls } from "../../znodes/acl-operations.ts";
import { changeConfig, queueTopicDeletion } from "../../znodes/operations.ts";

const AUTHORIZER = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];
const CLIENT = /principal.{1,3}User:ANONYMOUS.*address.*client/;

async function setUp(count: number) {
  const clusters = await backupClusters({ source: count, target: 0, settings: AUTHORIZER });
  const { brokers, world } = clusters;
  const seen = new Map<number, number>();
  /** The lines about changes since the last call. */
  const logged = async (): Promise<string[]> => {
    await world.run({ forMs: 1000 });
    return brokers.ids.flatMap((id) => {
      const lines = brokers
        .node(id)
        .log.lines()
        .filter((line) => /principal.*address|via.{1,3}ZooKeeper/.test(line));
      const fresh = lines.slice(seen.get(id) ?? 0);
      seen.set(id, lines.length);
      return fresh;
    });
  };
  return { ...clusters, logged };
}

test("a client's change is logged once, with who made it and both values, but no secret", async () => {
  const { source, world, logged } = await setUp(1);
  const { cluster, client, groups } = source.admin;
  const logs = async (...patterns: RegExp[]) => {
    const lines = await logged();
    expect(lines).toEqual(patterns.map((pattern) => expect.stringMatching(pattern)));
    for (const line of lines) expect(line).toMatch(CLIENT);
    return lines.join();
  };
  await source.succeed("topics create t -p 1 -c retention.ms=777777777");
  await logs(/Created topic.*777777777/);
  await source.write("t", "a b c");
  await source.succeed("topics alter t --set retention.ms=5 --partitions 5 --dry-run");
  await logs();
  await source.succeed("topics alter t --set retention.ms=888888888 --partitions 2");
  await logs(
    /Changed topic configs.*before.*777777777.*after.*888888888/,
    /Added partitions.*before.{1,2}1.*after.{1,2}2/,
  );
  await source.succeed("topics trim t -p 0 --before-offset 1");
  await logs(/Deleted records.*before.*'0': 0.*after.*'0': 1/);
  await source.succeed("acls add --principal ana --consumer --topic t --group g");
  await logs(/Added ACL.*User:ana/, /Added ACL/, /Added ACL/);
  await source.succeed("quotas set --user ana producer_byte_rate=1234");
  await logs(/quotas.*ana.*before.*null.*after.*1234/);
  await world.settle(
    alterScramUser(client, "ana", { set: [{ mechanism: "SCRAM-SHA-256", password: "pw", iterations: 4096 }] }),
  );
  expect(await logs(/credentials.*ana.*SCRAM-SHA-256': '\[hidden\]/)).not.toMatch(/salt|stored_key/);
  await world.settle(
    cluster.alterConfigs({ type: "broker", name: "" }, [{ kind: "set", name: "plugin.token", value: "s3cret" }]),
  );
  expect(await logs(/broker configs.*plugin.token/)).not.toContain("s3cret");

  for (const offset of [1, 2, 3]) await source.commit("g", "t", offset);
  await logs(/Set offsets.*before.*null.*after.*'0': 1/);
  for (const offset of [1, 2]) await source.commit("other", "t", offset);
  await logs(/Set offsets.*other.*after.*'0': 1/);
  await source.commit("g", "t", 2);
  await logs(/Set offsets.*before.*'0': 3.*after.*'0': 2/);
  await world.settle(groups.delete(["g"]));
  await logs(/Deleted offsets.*'0': 2/, /Deleted group/);
  await source.succeed("topics delete t");
  await logs(/deletion of a topic/);
});

test("one broker logs a change through ZooKeeper, and the controller keeps a protected topic", async () => {
  const { source, logged } = await setUp(2);
  const logs = async (pattern: RegExp) =>
    expect(await logged()).toEqual([expect.stringMatching(new RegExp(`${pattern.source}.*ZooKeeper`))]);
  const config = new Map([["odradek.protected", "true"]]);
  await source.inZooKeeper(createTopic({ kind: "create", name: "t", replicas: [[2]], config }));
  await logs(/Created topic/);
  await source.inZooKeeper(queueTopicDeletion("t"));
  await logs(/Refused a change of a protected topic.*delete-topic/);
  expect(await source.topics()).toEqual(["t"]);
  await source.inZooKeeper(changeConfig({ type: "topics", name: "t" }, () => new Map()));
  await logs(/Changed topic configs.*before.*odradek.protected': 'true'/);
  await source.succeed("topics alter t --set flush.ms=5");
  expect(await logged()).toEqual([expect.stringMatching(CLIENT)]);
  const entry = { principal: "User:ana", host: "*", operation: "Read", permission: "Allow" };
  const acl = { resourceType: "Topic", name: "t", patternType: "Literal", ...entry };
  expect(await source.inZooKeeper(addAcls([acl]))).toEqual([undefined]);
  await logs(/Added ACL/);
  await source.inZooKeeper(queueTopicDeletion("t"));
  await logs(/deletion of a topic/);
});

test("a refused change of a protected topic is logged with who tried it, but no dry run", async () => {
  const { source, world, logged } = await setUp(1);
  await source.succeed("topics create t -p 2 -c odradek.protected=true -c retention.ms=777777777");
  await source.write("t", "a b c");
  await logged();
  await source.odradek("topics alter t --set retention.ms=5 --dry-run");
  expect(await logged()).toEqual([]);
  await source.odradek("topics alter t --set retention.ms=5");
  await world.settle(deletePartitionRecords(source.admin.client, [{ topic: "t", partition: 0, offset: -1 }], 1000));
  await source.odradek("topics delete t");
  expect(await logged()).toEqual(
    ["configs.*before.*777777777.*after.*'5'", "delete-records", "delete-topic"].map((change) =>
      expect.stringMatching(new RegExp(`Refused a change of a protected topic.*${change}.*${CLIENT.source}`)),
    ),
  );
});

test("a reassignment is logged with both lists of replicas", async () => {
  const { source, logged } = await setUp(2);
  await source.succeed("topics create t -p 1 -r 1");
  await source.succeed("topics alter t --replication-factor 2");
  expect((await logged()).join()).toMatch(/reassignment.*before[^,]*\[ \d \].*after[^,]*\[ \d, \d \]/s);
});

test("no log level hides a change", () => {
  const lines: string[] = [];
  const target = { info: (line: string) => lines.push(line), child: () => target };
  const log = withLevels(target, "ERROR");
  for (const component of ["changes", "broker"]) log.child(component).info(component);
  expect(lines).toEqual(["changes"]);
});
