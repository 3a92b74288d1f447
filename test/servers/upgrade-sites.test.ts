import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { BUILD } from "../../src/lib/build.ts";
import { OFFSET_GAP } from "../support/clusters/standby.ts";
import { releaseToDeploy } from "../support/deploy/pinned-runtime.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { BOOTSTRAP, FAILOVER_MS_MAX, GroupConsumer, kcatLogin, PARTITIONS, Producer, type Login } from "./clients.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, SPARE_ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", "git"]);
if (missing !== undefined) reportSkipped(`upgrading two sites: it needs ${missing}`);

const RELEASE = "8aa2d2d";
const SITES = { a: ADDRESSES, b: SPARE_ADDRESSES.slice(0, 1) };
/** The tests start each run themselves. */
const BACKUP = { host: 1, directory: "/mnt/backups/kafka", schedule: "2150-01-01", maxAge: "1h" };
const STANDBY = { host: 1, directory: "/var/lib/standby", from: "a.yaml" };
const AS_ADMIN = "--command-config a-secrets/admin.properties";
const INVOICES = ["0 0 i0", "0 1 i1"];
/** The earlier release has restored this topic between the two records. */
const REFUNDS = ["0 0 r0", `0 ${1 + OFFSET_GAP} r1`];

describe.runIf(missing === undefined)("a secure cluster of 0.12.0 with a gap, a backup timer and a standby", () => {
  const deployment = Deployment.forSuite(Object.values(SITES).flat());
  const shell = (script: string) => deployment().shell(script);
  const runTimer = () => deployment().server(1).succeed("systemctl start odradek-backup");
  let producer: Producer;
  let consumer: GroupConsumer;
  let backedUp: string[];
  afterAll(() => Promise.all([producer?.kill(), consumer?.kill()]));

  function loginAt(site: keyof typeof SITES): Login {
    return { user: "shop", password: "the-shop-password", caFile: join(deployment().path, `${site}-secrets/ca.pem`) };
  }

  /** Lines of `PARTITION OFFSET VALUE`. */
  async function read(site: keyof typeof SITES, topic: string): Promise<string[]> {
    const kcat = `kcat -b ${SITES[site][0]}:9092 ${kcatLogin(loginAt(site)).join(" ")}`;
    return (await shell(`${kcat} -C -t ${topic} -e -q -f '%p %o %s\n'`)).trimEnd().split("\n");
  }

  async function expectOrders(site: keyof typeof SITES, records: readonly string[]): Promise<void> {
    const stored = new Set(await read(site, "orders"));
    expect(records.filter((record) => !stored.has(record))).toEqual([]);
  }

  async function expectFollowing(): Promise<void> {
    await producer.progress();
    const [sinceMs, records] = [Date.now(), producer.acknowledged];
    const hasNewCut = async () => {
      const result = await deployment().odradek("standby", "status", STANDBY.directory, "-f", "b.yaml", "--json");
      return (result.code === 0 && Date.parse(JSON.parse(result.stdout).cut) > sinceMs) || result;
    };
    await expect.poll(hasNewCut, { timeout: FAILOVER_MS_MAX, interval: 1000 }).toBe(true);
    await expectOrders("b", records);
  }

  async function upgrade(site: keyof typeof SITES): Promise<void> {
    await shell(`odradek deploy -f ${site}.yaml --plan; odradek deploy -f ${site}.yaml --yes`);
    const { members, brokers } = JSON.parse(await shell(`odradek status -f ${site}.yaml --json`));
    for (const { build } of [...members, ...brokers]) expect(build).toContain(BUILD.version);
  }

  test("is deployed by that release, and backed up before the upgrade", async () => {
    const site = deployment();
    site.program = (await releaseToDeploy(RELEASE)).program;
    for (const [name, hosts] of Object.entries(SITES))
      await site.succeed("init", "-f", `${name}.yaml`, "--hosts", hosts.join(), "--secure", ...site.login);
    site.edit((file) => (file.backup = BACKUP), "a.yaml");
    site.edit((file) => (file.standby = STANDBY), "b.yaml");
    await shell(`odradek deploy -f a.yaml --yes
      odradek topics create orders --partitions ${PARTITIONS} ${AS_ADMIN}
      odradek topics create invoices --partitions 1 ${AS_ADMIN}
      printf 'i0\ni1\n' | odradek produce invoices ${AS_ADMIN}
      echo the-shop-password | odradek users create shop ${AS_ADMIN}
      odradek topics create refunds --partitions 1 ${AS_ADMIN}
      echo r0 | odradek produce refunds ${AS_ADMIN}
      odradek acls add --principal shop --operation All --topic '*' --group readers ${AS_ADMIN}`);
    await runTimer();
    await shell(`odradek topics delete refunds ${AS_ADMIN}
      odradek restore ${BACKUP.directory} --topic refunds -f a.yaml
      echo r1 | odradek produce refunds ${AS_ADMIN}
      odradek deploy -f b.yaml --yes`);
    expect(await read("a", "refunds")).toEqual(REFUNDS);
    producer = new Producer(site.network, "orders", BOOTSTRAP, loginAt("a"));
    consumer = new GroupConsumer(site.network, "orders", BOOTSTRAP, loginAt("a"));
    await expectFollowing();
    await consumer.catchUp(producer);
    await runTimer();
    backedUp = producer.acknowledged;
    await shell("odradek status -f a.yaml; odradek backup before-upgrade -f a.yaml");
  });

  test("is upgraded under load, while the earlier follower goes on", async () => {
    deployment().program = join(packageRoot, "bin/odradek");
    await upgrade("a");
    expect(await read("a", "refunds")).toEqual(REFUNDS);
    await expectFollowing();
    await consumer.catchUp(producer);
  });

  test("has its standby upgraded, which goes on following", async () => {
    await upgrade("b");
    await expectFollowing();
  });

  test("gets a topic back that only the earlier timer has backed up", async () => {
    await shell(`odradek topics delete invoices ${AS_ADMIN}`);
    await runTimer();
    await shell(`odradek restore ${BACKUP.directory} --topic invoices -f a.yaml`);
    expect(await read("a", "invoices")).toEqual(INVOICES);
    await expectFollowing();
  });

  test("has lost nothing, and neither has its standby after a take-over", async () => {
    await producer.expectNothingLost();
    await consumer.catchUp(producer);
    await consumer.kill();
    expect(await shell(`odradek standby take-over ${STANDBY.directory} -f b.yaml`)).toContain("Nothing was lost");
    await expectOrders("b", producer.acknowledged);
    expect(await read("b", "invoices")).toEqual(INVOICES);
    expect(await read("b", "refunds")).toEqual(REFUNDS);
  });

  test("comes back on empty servers from the backup of before the upgrade", async () => {
    await shell(`odradek destroy --data -f a.yaml --yes
      odradek deploy -f a.yaml --yes
      odradek restore before-upgrade -f a.yaml`);
    await expectOrders("a", backedUp);
    expect(await read("a", "refunds")).toEqual(REFUNDS);
    expect(await read("a", "invoices")).toEqual(INVOICES);
  });
});
