// @tier gate
import { afterEach, expect, test, vi } from "vitest";
import { simulatedCommands } from "../../../../test/support/commands/simulated-commands.ts";
import { loadTestSetup } from "../../../apply/test-cluster.ts";
import { alterReassignments } from "../../../kafka/client/admin/reassignments.ts";
import { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { OperationalError } from "../../../lib/error.ts";

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const FILE = `owns: shop.
topics:
  shop.orders: { partitions: 2, config: { retention.ms: 30d } }
  shop.old: { protected: false }
users:
  shop.api: { passwordVariable: SHOP_PASSWORD }
acls:
  - { principal: shop.api, producer: true, topic: shop.orders }
quotas:
  - { user: shop.api, producer_byte_rate: 1M }
`;

async function setUp(settings = ["super.users=User:ANONYMOUS"], brokers = 1) {
  const commands = await simulatedCommands(brokers, settings);
  const apply = async (text: string, flags = "--yes") => {
    const file = commands.clientNode.host.disk.openSync("/files/k.yaml", "truncate");
    file.writeSync([Buffer.from(text)], 0);
    file.closeSync();
    const ended = await commands.odradek(`apply /files/k.yaml ${flags}`.trim());
    await commands.world.run({ forMs: 200 });
    return ended;
  };
  return { ...commands, apply };
}

test("apply plans, asks, and then matches the file without showing the password", async () => {
  const { apply, succeed, odradek } = await setUp();
  const plan = await apply(FILE, "--dry-run");
  expect(plan.code).toBe(3);
  expect(plan.stdout).toContain("create topic shop.orders: 2 partitions, protected, retention.ms=2592000000 (30 days)");
  expect(await apply(FILE)).toMatchObject({ code: 1, stderr: expect.stringMatching(/k.yaml:6: .*SHOP_PASSWORD/) });
  vi.stubEnv("SHOP_PASSWORD", "hunter2");
  expect(await apply(FILE, "")).toMatchObject({ code: 2, stderr: expect.stringContaining("--yes") });
  expect(await succeed("topics list")).toBe("");

  const applied = await apply(FILE);
  expect(applied.code).toBe(0);
  expect(await apply(FILE, "--prune --dry-run")).toMatchObject({ code: 0, stdout: "" });
  const exported = await succeed("export");
  expect(exported).toMatch(/shop.old:.*protected: false.*shop.orders:.*protected: true.*retention.ms: 30d/s);
  expect(JSON.stringify([applied, exported])).not.toContain("hunter2");
  expect((await odradek("topics delete shop.orders")).code).toBe(1);
});

test("only --prune removes, only what the file owns, and no protected or internal topic", async () => {
  const { apply, succeed } = await setUp(["super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=false"]);
  vi.stubEnv("SHOP_PASSWORD", "hunter2");
  await apply(FILE);
  for (const line of [
    "topics create other -c retention.ms=5000000",
    "topics create shop.app-store-changelog",
    "topics create shop.closed -c odradek.standby=1",
    "acls add --principal shop.api --operation Read --topic other",
    "users create other --password-file PASSWORD",
    "quotas set --default-user producer_byte_rate=1G",
    "produce shop.old",
  ])
    await succeed(line);
  const kept = "owns: shop.\ntopics: { shop.orders: {}, other: {} }";
  expect(await apply(kept)).toMatchObject({ code: 0, stdout: "" });
  expect((await apply("topics: {}", "--prune --yes")).code).toBe(2);
  expect(await apply("owns: shop.", "--prune --yes")).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/shop.orders is not in the file, but is protected.*nothing was changed/s),
  });
  await apply("topics: { shop.orders: { protected: false } }");
  const pruned = await apply(kept, "--prune --yes");
  expect(pruned).toMatchObject({ code: 1, stderr: expect.stringMatching(/shop.closed .* left alone: a standby/) });
  expect(pruned.stdout).toMatch(/delete topic shop.old\n {2}This deletes about 1 record/);
  expect(await succeed("topics list")).toBe("other\nshop.app-store-changelog\nshop.closed\nshop.orders\n");
  const left = JSON.parse(await succeed("export --json"));
  expect(left).toMatchObject({ acls: [{ topic: "other" }], quotas: [{ defaultUser: true }] });
  expect(Object.keys(left.users)).toEqual(["other"]);
  expect(Object.entries(left.topics).map(([name, { config }]) => [name, config])).toEqual([
    ["other", { "retention.ms": "5000s" }],
    ["shop.closed", undefined],
    ["shop.orders", undefined],
  ]);
});

test("one run names every obstacle, and changes nothing", async () => {
  const { apply, succeed } = await setUp();
  await apply("topics: { a: { partitions: 2 }, b: {}, c: {}, d: { partitions: 1 } }");
  const before = await succeed("export");
  const { code, stdout, stderr } = await apply(`topics:
  a: { partitions: 1 }
  b: { replicationFactor: 2 }
  c: { protected: false, config: { retention.ms: 1s } }
  d: { partitions: 3 }
  e: { replicationFactor: 2 }
  f: { config: { no.such.thing: 1 } }
  g.h:
  g_h:
`);
  expect(code).toBe(1);
  for (const line of [
    /:2: .*cannot remove/,
    /:3: .*2 replicas need as many live brokers/,
    /:4: .*protected/,
    /:6: /,
    /:7: /,
    /:9: .*both/,
  ])
    expect(stderr).toMatch(line);
  expect(stdout).toMatch(/topic d: 1 -> 3\n.*same key/);
  expect(await succeed("export")).toBe(before);
});

test("apply does not lock out its caller", async () => {
  const { apply, succeed } = await setUp([]);
  const other = "  - { principal: bob, producer: true, idempotent: true, topic: t }\n";
  const own = '  - { principal: ANONYMOUS, operation: All, cluster: true, topic: "*" }\n';
  expect(await apply(`acls:\n${other}`)).toMatchObject({ code: 1, stderr: expect.stringContaining("ANONYMOUS out") });
  expect((await apply(`acls:\n${other}${own}`)).code).toBe(0);
  expect((await apply('acls: [{ principal: "*", operation: Alter, cluster: true, deny: true }]')).code).toBe(1);
  expect((await apply('owns: "*"', "--prune --yes")).code).toBe(0);
  const left = JSON.parse(await succeed("acls list --json"));
  expect(left.map(({ principal }) => principal)).toEqual(["User:ANONYMOUS", "User:ANONYMOUS"]);
});

test("a prune opens nothing to everybody without consent to just that", async () => {
  const { apply, succeed, odradek } = await setUp([
    "super.users=User:ANONYMOUS",
    "allow.everyone.if.no.acl.found=True",
  ]);
  const topics = "owns: shop.\ntopics: { shop.pay: { protected: false } }\n";
  const acls = (entry: string) => `acls: [{ operation: Read, ${entry} }]`;
  await apply(topics + acls("principal: bob, topic: shop., prefix: true"));
  const narrowed = topics + acls("principal: eve, topic: shop.pay");
  for (const text of [topics, narrowed])
    expect(await apply(text, "--prune --yes")).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/left for Topic prefix shop\..*everybody.*--allow-open.*nothing was changed/s),
    });
  for (const flag of ["--yes", "--dry-run"])
    expect((await odradek(`acls remove --principal bob ${flag}`)).code).toBe(1);
  expect(await succeed("acls list")).toContain("bob");

  expect(await apply(narrowed, "--prune --yes --allow-open")).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/note: .*Topic prefix shop\..*everybody/),
  });
  expect((await apply("owns: shop.", "--prune --yes")).code).toBe(0);

  await succeed("acls add --principal bob --operation Describe --cluster");
  await succeed("topics create _schemas");
  await succeed("acls add --principal bob --operation Read --topic _schemas");
  expect((await apply('owns: "*"', "--prune --yes")).stderr).toMatch(/left for the cluster, Topic _schemas/);
});

test("a login that sees neither the setting nor the topic does not open it", async () => {
  const { apply, succeed, odradek } = await setUp([]);
  await succeed("topics create shop.cards");
  await succeed("acls add --principal * --operation Alter --operation ClusterAction --cluster");
  await succeed("acls add --principal leaver --operation Read --topic shop.cards");
  expect(await succeed("topics list")).toBe("");
  const refusal = { code: 1, stderr: expect.stringMatching(/Topic shop.cards.*DescribeConfigs.*--allow-open/) };
  expect(await apply("owns: shop.", "--prune --yes")).toMatchObject(refusal);
  expect((await apply("owns: shop.", "--prune --dry-run")).code).toBe(3);
  expect(await odradek("acls remove --principal leaver --yes")).toMatchObject(refusal);
  expect(await succeed("acls list")).toContain("leaver");
  await succeed("acls remove --principal leaver --yes --allow-open");
  expect(await succeed("topics list")).toBe("shop.cards\n");
});

test("a prune deletes a compacted topic only by name, and a declared topic is protected whatever its name", async () => {
  const { apply, succeed, odradek } = await setUp();
  for (const name of ["configs", "offsets"]) await succeed(`topics create ${name} -c cleanup.policy=compact`);
  const file = 'owns: "*"\ntopics: { price-changelog: {} }';
  expect(await apply(file, "--prune --yes")).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/compacted.*configs, offsets.*--delete-topic/),
  });
  expect((await odradek("topics delete price-changelog --yes")).code).toBe(1);
  expect((await apply(file, "--prune --dry-run")).code).toBe(0);
  for (const flags of ["--delete-topic offsets", "--prune --delete-topic price-changelog"])
    expect((await apply(file, `--yes ${flags}`)).code).toBe(2);
  expect((await apply(file, "--prune --yes --delete-topic offsets")).code).toBe(0);
  expect(await succeed("topics list")).toBe("configs\nprice-changelog\n");
});

test("apply adds and removes replicas, and keeps the records", async () => {
  const { apply, succeed } = await setUp(undefined, 3);
  const file = (factor) => `topics: { t: { partitions: 2, replicationFactor: ${factor} } }`;
  expect((await apply(file(1))).stderr).toMatch(/tolerate no failure.*: t/);
  await succeed("produce t", "kept");
  for (const factor of [3, 2]) {
    expect((await apply(file(factor), "--dry-run")).code).toBe(3);
    expect((await apply(file(factor))).code).toBe(0);
    const [{ partitions }] = JSON.parse(await succeed("topics describe t --json"));
    expect(partitions.map(({ isr }) => isr.length)).toEqual([factor, factor]);
    expect(await apply(file(factor), "--dry-run")).toMatchObject({ code: 0, stdout: "" });
  }
  expect(await succeed("consume t --from-beginning -n 1")).toContain("kept");
});

test("a topic whose partitions differ in their replicas keeps them through an export, and follows a stated number", async () => {
  const { apply, succeed, brokers, world } = await setUp(undefined, 3);
  await succeed("topics create t -p 3 -r 2");
  const moves = [[1], [1, 2, 3]].map((replicas, index) => ({ topic: "t", partition: index + 1, replicas }));
  await world.settle(alterReassignments(brokers.client(), moves, 3000));
  await world.run({ forMs: 5000 });
  expect(await apply(await succeed("export"), "--dry-run")).toMatchObject({ code: 0, stdout: "" });
  const file = "topics: { t: { replicationFactor: 2 } }";
  expect(await apply(file, "")).toMatchObject({ code: 2, stderr: expect.stringContaining("--yes") });
  expect(await apply(file)).toMatchObject({ code: 0 });
  expect(await succeed("export")).toContain("replicationFactor: 2");
});

test("the next run finishes a removal of replicas that has ended after the first partition", async () => {
  const { apply, succeed, brokers, world } = await setUp(undefined, 3);
  await succeed("topics create t -p 2 -r 3");
  await succeed("topics alter t --set leader.replication.throttled.replicas=00:1");
  await world.settle(alterReassignments(brokers.client(), [{ topic: "t", partition: 0, replicas: [1, 2] }], 3000));
  await world.run({ forMs: 5000 });
  expect(await apply("topics: { t: { replicationFactor: 2 } }")).toMatchObject({ code: 0 });
  expect(await succeed("export")).toContain("replicationFactor: 2");
});

test("a throttle that a rebalance has left stops no login that may not move replicas", async () => {
  const { apply, succeed } = await setUp([], 2);
  await apply("topics: { t: { replicationFactor: 2 } }");
  await succeed("topics alter t --set leader.replication.throttled.replicas=00:1");
  await succeed("acls add --principal * --operation ClusterAction --operation Create --cluster");
  expect(await apply("topics: { t: { replicationFactor: 2 }, u: {} }")).toMatchObject({
    code: 0,
    stdout: "create topic u: protected\n",
    stderr: expect.stringContaining("has left its throttle"),
  });
});

test("a login that may not move replicas is told so before anything changes", async () => {
  const { apply, succeed } = await setUp([], 2);
  await apply("topics: { t: { replicationFactor: 1 } }");
  await succeed("acls add --principal * --operation ClusterAction --cluster");
  const file = "topics: { t: { replicationFactor: 2 }, u: {} }";
  expect((await apply(file, "--dry-run")).code).toBe(3);
  expect((await apply(file)).stderr).toMatch(/cannot change the replicas.*AUTHORIZATION.*nothing was changed/s);
});

test.each([1, 2])("apply goes on when broker %i has died as it starts", async (id) => {
  const settings = ["odradek.fast.failover.enable=false", "zookeeper.session.timeout.ms=2000"];
  const { apply, brokers } = await setUp(["super.users=User:ANONYMOUS", ...settings], 2);
  brokers.kill(id);
  const file = "topics: { t: { replicationFactor: 1 } }\nacls: [{ principal: a, operation: Read, topic: t }]";
  expect(await apply(file, `--yes --bootstrap kafka${3 - id}:9092`)).toMatchObject({ code: 0 });
});

test("a login that may only describe finds drift", async () => {
  const { apply, succeed } = await setUp([]);
  await succeed("acls add --principal * --operation Describe --operation DescribeConfigs --topic *");
  await succeed(`acls add --principal * --operation ClusterAction --operation Describe --cluster`);
  expect((await apply("topics: { t: {} }", "--dry-run")).code).toBe(3);
  expect(await apply("topics: { t: {} }")).toMatchObject({ code: 1, stderr: expect.stringContaining("AUTHORIZATION") });
});

test("a quota that the brokers refuse is found before a topic is created", async () => {
  const { apply, succeed } = await setUp([]);
  await succeed(
    "acls add --principal * --operation ClusterAction --operation Describe --operation DescribeConfigs --cluster",
  );
  const file = "topics: { t: {} }\nquotas: [{ user: u, producer_byte_rate: 1M }]";
  expect((await apply(file, "--dry-run")).code).toBe(3);
  expect(await apply(file)).toMatchObject({ code: 1, stderr: expect.stringMatching(/:2: cannot change the quotas/) });
  expect(await succeed("topics list")).toBe("");
});

test("a test cluster's file leaves a protection that somebody has set", async () => {
  const { apply, succeed, world, clientNode } = await setUp();
  await apply("topics: { t: {} }");
  const { host } = clientNode;
  const client = new KafkaClient({
    host,
    bootstrap: [{ host: "kafka1", port: 9092 }],
    clientId: "up",
    requestTimeoutMs: 3000,
    random: host.random,
  });
  const cluster = { nodes: 1, isSecure: false, topics: [] };
  const setup = await world.settle(loadTestSetup(host.disk, {}, "/files/k.yaml", cluster));
  await world.settle(setup.apply(client));
  await world.run({ forMs: 200 });
  expect(await succeed("export")).toContain("protected: true");
});

test("the next run finishes one that was cut off after any of its changes", async () => {
  vi.stubEnv("SHOP_PASSWORD", "hunter2");
  const whole = await setUp();
  await whole.apply(FILE);
  const expected = await whole.succeed("export");
  const { apply, succeed } = await setUp();
  // Each run loses its connection when the cluster has made one change.
  const send = Reflect.get(KafkaClient.prototype, "send");
  vi.spyOn(KafkaClient.prototype, "send").mockImplementation(async function (
    this: KafkaClient,
    to,
    api,
    request,
    options,
  ) {
    const reply = await send.call(this, to, api, request, options);
    const isChange = /^(Create|Alter|Delete)/.test(api.name) && request(reply.version).validateOnly !== true;
    if (isChange) throw new OperationalError("ERR_CANCELLED", "cut off");
    return reply;
  });
  let runs = 1;
  while ((await apply(FILE)).code !== 0) expect(++runs).toBeLessThan(10);
  expect(runs).toBeGreaterThan(4);
  expect(await succeed("export")).toBe(expected);
});
