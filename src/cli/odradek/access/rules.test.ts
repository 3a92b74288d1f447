// @tier gate
import { afterEach, expect, test, vi } from "vitest";
import { simulatedCommands } from "../../../../test/support/commands/simulated-commands.ts";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { surveyApplicationsOf } from "../../../admin/applications/survey.ts";
import { diagnose } from "../../../admin/doctor/diagnose.ts";
import { surveyCluster } from "../../../admin/health/survey.ts";
import { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { kafkaAcls } from "../../kafka/acls.ts";
import { kafkaConfigs } from "../../kafka/configs.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

const setUp = () => simulatedCommands(1, ["super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=false"]);

/** Lets `change` edit each response, as brokers of another version would have sent it. */
function editResponses(change: (api: string, response) => void): void {
  const send = Reflect.get(KafkaClient.prototype, "send");
  vi.spyOn(KafkaClient.prototype, "send").mockImplementation(async function (
    this: KafkaClient,
    to,
    api,
    request,
    options,
  ) {
    const reply = await send.call(this, to, api, request, options);
    change(api.name, reply.response);
    return reply;
  });
}

test("the commands refuse a name that matches nobody, and say what to write", async () => {
  const { odradek, succeed } = await setUp();
  for (const [line, advice] of [
    ["acls add --principal /O=Example/CN=mallory --operation Read --deny --topic t", "write User:CN=mallory,O=Example"],
    ["acls add --principal a --operation Read --topic orders*", "write orders as a prefix, with --prefix"],
    ["quotas set --user User:bob producer_byte_rate=1M", "write bob"],
    ["quotas set --user * producer_byte_rate=1M", "--default-user"],
    ["users create User:bob --password-file PASSWORD", "write bob"],
  ])
    expect(await odradek(line)).toMatchObject({ code: 2, stderr: expect.stringContaining(advice) });
  expect(JSON.parse(await succeed("export --json"))).toEqual({ topics: {}, users: {}, acls: [], quotas: [] });
});

test("rules that match nobody and are stored already are found, exported, applied unchanged and removed", async () => {
  const { odradek, succeed, world, clientNode } = await setUp();
  const { host } = clientNode;
  const script = async (run, words: string[]) => {
    const io = new PrintedIo(host);
    expect(await world.settle(run(["--bootstrap-server", "kafka1:9092", ...words], io))).toBe(0);
    expect(io.stderr).toMatch(/Warning: .* matches no/);
  };
  await script(kafkaAcls, ["--add", "--topic", "t", "--deny-principal", "User:CN=mallory, O=Example"]);
  await script(kafkaAcls, "--add --topic orders* --allow-principal User:a".split(" "));
  await script(kafkaAcls, "--add --topic t --allow-principal User:a --allow-host ::1".split(" "));
  for (const user of ["User:bob", "*"])
    await script(kafkaConfigs, ["--alter", "--user", user, "--add-config", "producer_byte_rate=1024"]);
  const findings = async () => {
    const target = { bootstrap: [{ host: "kafka1", port: 9092 }], zookeeper: undefined };
    const cluster = await world.settle(surveyCluster(host, target, { timeoutMs: 2000, thorough: false }));
    const applications = await world.settle(surveyApplicationsOf(host, cluster, undefined, 2000));
    return diagnose({ nodes: [], cluster, applications }).find(({ name }) => name === "rules").findings;
  };
  const found = await findings();
  expect(found).toHaveLength(5);
  expect(found[0].message).toMatch(/Deny .* on Topic t.*write User:CN=mallory,O=Example/);

  const apply = (text: string, flags: string) => {
    const file = host.disk.openSync("/files/k.yaml", "truncate");
    file.writeSync([Buffer.from(`owns: "*"\n${text}`)], 0);
    file.closeSync();
    return odradek(`apply /files/k.yaml --prune ${flags}`);
  };
  expect(await apply(await succeed("export"), "--dry-run")).toMatchObject({ code: 0, stdout: "" });
  for (const line of [
    "acls remove --topic orders* --yes",
    "acls remove --principal a --host ::1 --yes",
    "quotas remove --user *",
  ])
    await succeed(line);
  expect(await findings()).toHaveLength(2);
  expect((await apply("", "--yes")).code).toBe(0);
  expect(await findings()).toEqual([]);
});

test("an ACL that only a newer Kafka has is named, and stops no command", async () => {
  const { odradek, succeed } = await setUp();
  await succeed("acls add --principal a --operation Read --topic t");
  const entry = { principal: "User:flink", host: "*", permissionType: 3 };
  editResponses((api, response) => {
    if (api !== "DescribeAcls") return;
    response.resources.push(
      { resourceType: 5, resourceName: "job", patternType: 3, acls: [{ ...entry, operation: 15 }] },
      { resourceType: 7, resourceName: "User:joe", patternType: 3, acls: [{ ...entry, operation: 2 }] },
    );
  });
  for (const line of ["acls list", "export", "backup /b --without-zookeeper", "acls remove --topic t --yes"]) {
    const { code, stdout, stderr } = await odradek(line);
    expect([line, code]).toEqual([line, 0]);
    expect(stdout + stderr).toContain("User:flink on job, User:flink on User:joe");
  }
});

test("a user loses a mechanism on brokers that take one change of a user in each request", async () => {
  const { succeed } = await setUp();
  await succeed("users create api --password-file PASSWORD");
  const send = Reflect.get(KafkaClient.prototype, "send");
  vi.spyOn(KafkaClient.prototype, "send").mockImplementation(async function (
    this: KafkaClient,
    to,
    api,
    request,
    options,
  ) {
    const { deletions, upsertions } =
      api.name === "AlterUserScramCredentials" ? request(0) : { deletions: [], upsertions: [] };
    if (deletions.length + upsertions.length < 2) return send.call(this, to, api, request, options);
    return { version: 0, response: { results: [{ user: "api", errorCode: ErrorCode.DUPLICATE_RESOURCE }] } };
  });
  await succeed("users set-password api --mechanism SCRAM-SHA-512 --password-file PASSWORD");
  expect(JSON.parse(await succeed("users list --json"))).toMatchObject([
    { credentials: [{ mechanism: "SCRAM-SHA-512" }] },
  ]);
});
