import { beforeAll, expect, test } from "vitest";
import { AclCluster } from "../../../test/support/clusters/acl-cluster.ts";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { addCommand, listCommand, removeCommand, type AclsOptions } from "../odradek/access/acls.ts";
import { describeGroups } from "../odradek/data/describe-groups.ts";
import { kafkaAcls } from "./acls.ts";

let cluster: AclCluster;
beforeAll(async () => {
  cluster = await AclCluster.secured();
});

async function run(command: (io: AdminIo) => Promise<number>, node = cluster.adminNode) {
  const io = new PrintedIo(node.host);
  return { code: await cluster.world.settle(command(io)), out: io.stdout, err: io.stderr };
}

const BROKER = "--bootstrap-server kafka1:9092";
const ZOOKEEPER = "--authorizer-properties zookeeper.connect=zookeeper:2181";

function script(line: string, answers = "") {
  async function* input() {
    yield Buffer.from(answers);
  }
  return run((io) => kafkaAcls(line.split(" "), io, input));
}

test.each([BROKER, ZOOKEEPER, `${ZOOKEEPER}/new/chroot`])("kafka-acls.sh %s adds, lists and removes", async (to) => {
  const pattern = "`ResourcePattern(resourceType=TOPIC, name=a, patternType=PREFIXED)`";
  const allow = "\t(principal=User:al, host=10.0.0.1, operation=DESCRIBE_CONFIGS, permissionType=ALLOW)";
  const deny = "\t(principal=User:bo, host=*, operation=DESCRIBE_CONFIGS, permissionType=DENY)";
  const current = (...entries: string[]) => `Current ACLs for resource ${pattern}: \n ${entries.join("\n")} \n\n`;
  const resource = `${to} --topic a --resource-pattern-type prefixed`;
  const toAl = "--operation DescribeConfigs --allow-principal User:al --allow-host 10.0.0.1";
  expect(await script(`${resource} --add ${toAl} --deny-principal User:bo`)).toEqual({
    code: 0,
    out: `Adding ACLs for resource ${pattern}: \n ${allow}\n${deny} \n\n${current(allow, deny)}`,
    err: "",
  });
  expect((await script(`${to} --list --topic ab --resource-pattern-type match --principal User:bo`)).out).toBe(
    `ACLs for principal \`User:bo\`\n${current(deny)}`,
  );
  expect((await script(`${resource} --remove ${toAl}`, "Y\n")).out).toBe(
    `Are you sure you want to remove ACLs: \n ${allow} \n from resource filter ${pattern}? (y/n)\n${current(deny)}`,
  );
  expect((await script(`${resource} --remove`, "n\n")).out).toContain(deny);
  expect(await script(`${resource} --remove`)).toMatchObject({ code: 1, err: expect.stringContaining("--force") });
  expect(await script(`${resource} --remove --force`)).toEqual({ code: 0, out: "", err: "" });
});

test("kafka-acls.sh grants the roles", async () => {
  await script(
    `${BROKER} --add --producer --idempotent --consumer --topic t --group g --transactional-id x --allow-principal User:r`,
  );
  const acls = await cluster.world.settle(cluster.admin.find({ principal: "User:r" }));
  expect(
    acls
      .map(({ name, operation }) => `${name} ${operation}`)
      .toSorted()
      .join(", "),
  ).toBe("g Read, kafka-cluster IdempotentWrite, t Create, t Describe, t Read, t Write, x Describe, x Write");
});

test.each([
  [`${BROKER} --add --topic t`, "--allow-principal"],
  [`${BROKER} --add --allow-principal User:a`, "name a resource"],
  [`${BROKER} --add --topic t --allow-principal a`, "write User:a"],
  [`${BROKER} --add --group g --allow-principal User:a --operation Write`, "not an operation on a Group"],
  [`${BROKER} --add --topic t --allow-principal User:a --resource-pattern-type match`, "literal or prefixed"],
  [`${BROKER} --add --topic t --allow-principal User:a --consumer`, "--group"],
  [`${BROKER} --add --group a/b --allow-principal User:a`, "INVALID_REQUEST"],
  [`${ZOOKEEPER} --list --authorizer com.example.Other`, "com.example.Other"],
  ["--list --authorizer-properties a=b", "zookeeper.connect"],
])("kafka-acls.sh %s fails", async (line, message) => {
  expect(await script(line)).toMatchObject({ code: 1, err: expect.stringContaining(message) });
});

test("kafka-acls.sh reports a client that is not authorized", async () => {
  expect(await run((io) => kafkaAcls(`${BROKER} --list`.split(" "), io), cluster.clientNode)).toMatchObject({
    code: 1,
    err: expect.stringContaining("CLUSTER_AUTHORIZATION_FAILED"),
  });
});

test("a command does not retry what it is denied", async () => {
  const { clock } = cluster.clientNode.host;
  const startMs = clock.monotonicMs();
  const options = { bootstrap: "kafka1:9092", dir: "none", timeout: 30_000 };
  await expect(run((io) => describeGroups(["g"], options, io), cluster.clientNode)).rejects.toThrow(
    /GROUP_AUTHORIZATION_FAILED/,
  );
  expect(clock.monotonicMs() - startMs).toBeLessThan(1000);
});

test("odradek acls adds, lists what applies to a resource, and removes only with --yes", async () => {
  const base = { bootstrap: "kafka1:9092", dir: "none", timeout: 3000, principal: ["eve"] };
  const acls = async (command: typeof addCommand, options: Partial<AclsOptions>) => {
    const { code, out } = await run((io) => command({ ...base, ...options }, io));
    return [code, ...out.replaceAll(/ +/g, " ").split("\n").slice(0, -1)];
  };
  await acls(addCommand, { topic: ["o"], group: ["o"], prefix: true, consumer: true });
  await acls(addCommand, { topic: ["orders"], operation: ["read"], deny: true, host: ["::1"] });
  const titles = "TYPE NAME PATTERN PRINCIPAL HOST OPERATION PERMISSION";
  const denial = "Topic orders Literal User:eve 0:0:0:0:0:0:0:1 Read Deny";
  expect(await acls(listCommand, { topic: ["orders"], operation: ["Read"] })).toEqual([
    0,
    titles,
    denial,
    "Topic o Prefixed User:eve * Read Allow",
  ]);
  expect(await acls(removeCommand, { deny: true })).toEqual([1, titles, denial]);
  expect(await acls(removeCommand, { deny: true, yes: true })).toEqual([0, titles, denial]);
  expect(await acls(removeCommand, { yes: true })).toHaveLength(5);
  expect(await acls(listCommand, { json: true })).toEqual([0, "[]"]);
  expect(await acls(addCommand, { topic: ["t"], producer: true, idempotent: true })).toContain(
    "Cluster kafka-cluster Literal User:eve * IdempotentWrite Allow",
  );
  await expect(acls(addCommand, { topic: ["t"], producer: true, host: ["web1"] })).rejects.toThrow(/not an IP address/);
  await expect(acls(addCommand, { topic: ["t"] })).rejects.toThrow(/--operation/);
});
