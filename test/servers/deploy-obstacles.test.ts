import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { FAILOVER_MS_MAX } from "./clients.ts";
import { Deployment } from "./deployment.ts";
import {
  ANSIBLE,
  CONFLUENT,
  DATA_IN_TMP,
  IN_HOME,
  KRAFT,
  NOHUP,
  NOHUP_OPTIONS,
  type Installation,
} from "./installations.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", JLINK]);
if (missing !== undefined) reportSkipped(`following the advice on existing clusters: it needs ${missing}`);

const [OLD, NEW] = ADDRESSES;
const PATIENTLY = { timeout: 2 * FAILOVER_MS_MAX, interval: 3000 };
/** The operator answers each question with yes. */
const AGREEING = 'odradek() { case $1 in deploy | restore) set -- "$@" --yes ;; esac; command odradek "$@" 2>&1; }\n';

const admin = (site: Deployment, address: string, line: string) =>
  site.succeed(...line.split(" "), "--bootstrap", `${address}:9092`);

async function setUp(site: Deployment, { version, script }: Installation, count = 1): Promise<void> {
  const servers = site.network.servers.slice(0, count);
  const [tarball] = await Promise.all([writeApacheTarball(site.path, version), installJava(servers)]);
  const unpack = "mkdir /srv/download; tar -xz --strip-components 1 -C /srv/download";
  await Promise.all(servers.map((server) => server.succeed(unpack + script(server, servers), readFileSync(tarball))));
  await expect.poll(() => site.shell(`kcat -L -b ${OLD}`), PATIENTLY).toContain(`${count} brokers`);
  await admin(site, OLD, `topics create orders --partitions 2 --replication-factor ${count}`);
  await work(site, 7);
}

/** Writes 20 records, and moves the group. A transaction's marker leaves a gap, which would show any renumbering. */
async function work(site: Deployment, position: number): Promise<void> {
  const write = `seq -f ${position}-%g 10 | kcat -P -b ${OLD} -t orders -m 60`;
  await site.shell(`${write} -p 0 -X transactional.id=shop; ${write} -p 1`);
  await admin(site, OLD, `groups reset billing --topic orders --to-offset ${position} --execute`);
}

async function contentAt(site: Deployment, address: string) {
  const read = await site.shell(`kcat -C -b ${address} -t orders -e -q -f '%p/%o %T %s\\n' | sort`);
  const [{ offsets }] = JSON.parse(await admin(site, address, "groups describe billing --json"));
  return { records: read.trim().split("\n"), positions: offsets.map(({ committed }) => committed) };
}

async function lastWork(site: Deployment) {
  await work(site, 15);
  const content = await contentAt(site, OLD);
  expect([content.records.length, content.positions]).toEqual([40, [15, 15]]);
  return content;
}

async function expectOnOdradek(site: Deployment, addresses: readonly string[], content: unknown): Promise<void> {
  for (const server of site.network.servers.filter(({ address }) => addresses.includes(address))) {
    const script =
      "for unit in zookeeper kafka; do readlink /proc/$(systemctl show -P MainPID $unit)/exe; done; ! pgrep java";
    expect((await server.succeed(script)).match(/\w+$/gm)).toEqual(["node", "node"]);
  }
  expect(await contentAt(site, addresses[0])).toEqual(content);
}

/** Reads a report as an operator does: each item's text, and the commands below it. */
function itemsOf(report: string) {
  if (process.env["ODRADEK_TEST_VERBOSE"] !== undefined) console.log(report);
  return (report.slice(report.indexOf("PROBLEM  Adoption")).match(/^ {9}- .*(?:\n .*)*/gm) ?? []).map((item) => ({
    text: item.replaceAll(/^ {13}.*/gm, "").replaceAll(/\s+/g, " "),
    commands: item.match(/^ {13}.*/gm)?.join("\n"),
  }));
}

async function adopt(site: Deployment, hosts: readonly string[]) {
  const { code, stderr } = await site.odradek("init", "--adopt", "--force", "--hosts", hosts.join(), ...site.login);
  expect(stderr).not.toContain("hunter2");
  const items = itemsOf(stderr);
  const obstacles = items.filter(({ commands }) => commands === undefined).map(({ text }) => text);
  return { code, items, obstacles, steps: items.filter(({ commands }) => commands !== undefined) };
}

const withoutLogins = (commands = "") => commands.replace("odradek init ", "odradek init --open ");
const containing = (texts: readonly string[]) => texts.map((text) => expect.stringContaining(text));

describe.runIf(missing === undefined).each([
  ["by Ansible roles", ANSIBLE, 1, ["kafka can change /opt/kafka,"]],
  ["in a home directory", IN_HOME, 1, ["is /home/kafka/kafka,", "is /home/kafka/kafka-logs,", "is /tmp/zookeeper,"]],
  [
    "with its data in /tmp",
    DATA_IN_TMP,
    3,
    [
      "broker.service",
      "kafka-zookeeper.service",
      `${ADDRESSES.join(", ")}: log.dirs is /tmp/kafka-logs`,
      "/tmp/zookeeper",
    ],
  ],
  ["with nohup", NOHUP, 1, ["kafka runs without", "zookeeper runs without", "is /root/kafka,", "is /root/kafka/data,"]],
])("Kafka that was set up %s", (_name, installation, count, expected) => {
  const hosts = ADDRESSES.slice(0, count);
  const deployment = Deployment.forSuite(hosts);

  test("is adopted after the commands that one run prints", async () => {
    const site = deployment();
    await setUp(site, installation, count);
    const { code, items, obstacles, steps } = await adopt(site, hosts);
    expect(obstacles).toEqual(containing(expected));
    expect(code).toBe(installation === ANSIBLE ? 0 : 1);
    if (code !== 0) await site.init("--hosts", hosts.join());
    expect(itemsOf((await site.odradek("deploy", "--yes")).stdout)).toEqual(items);

    for (const { text, commands = "" } of steps) {
      const server = site.network.servers.find(({ address }) => text.includes(`On ${address}, run this as root`));
      if (server === undefined) await expect.poll(() => site.shell(commands).then(() => 0), PATIENTLY).toBe(0);
      else await server.succeed("bash", commands);
    }
    const readable =
      "runuser -u nobody -- find /opt/kafka/config /var/lib/kafka-data -type f -readable 2>/dev/null || true";
    if (installation === IN_HOME) expect(await site.server(1).succeed(`cd /; ${readable}`)).toBe("");
    // Nothing may still depend on the former places.
    for (const server of site.network.servers)
      await server.succeed("rm -rf /tmp/kafka* /tmp/zookeeper* /home/* /root/kafka*");
    const content = await lastWork(site);
    expect(await adopt(site, hosts)).toMatchObject({ code: 0, items: [] });
    await site.succeed("deploy", "--yes", "--allow-downtime");
    await expectOnOdradek(site, hosts, content);
    const variables = await site.server(1).succeed("cat /proc/$(systemctl show -P MainPID kafka)/environ");
    expect(variables.includes(`KAFKA_OPTS=${NOHUP_OPTIONS}\0`)).toBe(installation === NOHUP);
  });
});

describe.runIf(missing === undefined)("Kafka that a move would break", () => {
  const deployment = Deployment.forSuite([OLD]);

  test("is not told to restart", async () => {
    const site = deployment();
    await setUp(site, IN_HOME);
    const inLogs = "/home/kafka/kafka-logs";
    for (const [change, expected] of [
      ["ln -s ../certificates /home/kafka/kafka/ssl", "relative link /home/kafka/kafka/ssl"],
      ["rm /tmp/zookeeper/version-2/snapshot.*", "deleted from /tmp/zookeeper"],
      [`rm ${inLogs}/orders-0/*.log`, `deleted from ${inLogs}`],
    ]) {
      await site.server(1).succeed(change);
      const { obstacles, steps } = await adopt(site, [OLD]);
      expect(obstacles.join()).toContain(expected);
      expect(steps.map(({ commands }) => commands).join()).not.toContain("systemctl");
    }
  });
});

describe.runIf(missing === undefined)("Kafka in the layout of Confluent's packages", () => {
  const deployment = Deployment.forSuite([OLD, NEW]);

  test("is refused at once, and copied by the printed commands", async () => {
    const site = deployment();
    await setUp(site, CONFLUENT);
    const { code, obstacles, steps } = await adopt(site, [OLD]);
    expect([code, obstacles]).toEqual([1, containing(["a vendor's packages"])]);
    let content: unknown;
    for (const { text, commands } of steps) {
      if (text.includes("Stop all producers")) content = await lastWork(site);
      await site.shell(`${AGREEING}NEW_HOSTS=${NEW}\n${withoutLogins(commands)}`);
    }
    await expectOnOdradek(site, [NEW], content);
  });
});

describe.runIf(missing === undefined)("Kafka 4 with KRaft", () => {
  const deployment = Deployment.forSuite([OLD, NEW]);

  test("is refused at once, and copied by the manual's commands", async () => {
    const site = deployment();
    await setUp(site, KRAFT);
    writeFileSync(join(site.path, "password"), "wonderland");
    for (const line of [
      "topics alter orders --set retention.ms=-1",
      "users create alice --password-file password",
      "acls add --principal alice --topic orders --operation Read",
      "quotas set --user alice producer_byte_rate=1000",
      "groups reset workers --share --topic orders --to-offset 3 --execute",
    ])
      await admin(site, OLD, line);
    const { code, obstacles, steps } = await adopt(site, [OLD]);
    expect([code, obstacles]).toEqual([1, containing(["uses KRaft"])]);

    const page = readFileSync(join(packageRoot, "docs/operate/migration.md"), "utf8");
    const section = page.split(/^## /m).find((text) => text.startsWith("Copying to a new cluster")) ?? "";
    const blocks = Array.from(section.matchAll(/```sh\n(.*?)```/gs), ([, block]) =>
      block.replace("old1", OLD).replace("new1,new2,new3", NEW).replace("--ssh-user ubuntu", site.login.join(" ")),
    );
    const words = (text = "") => text.match(/\S+/g);
    expect(blocks.slice(1).map(words)).toEqual(steps.slice(1).map(({ commands }) => words(commands)));
    await site.shell(withoutLogins(blocks[0]));
    const settings = {
      "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
      "super.users": "User:ANONYMOUS",
    };
    site.edit((file) => Object.assign(file.settings, settings), "new-cluster.yaml");
    await site.shell(AGREEING + blocks[1] + blocks[2]);
    const content = await lastWork(site);
    const said = await site.shell(AGREEING + blocks[3]);
    expect(said).toMatch(/users.*alice/);

    await expectOnOdradek(site, [NEW], content);
    const onBoth = (line: string) =>
      Promise.all([OLD, NEW].map(async (address) => JSON.parse(await admin(site, address, `${line} --json`))));
    const [[before], [after]] = await onBoth("topics describe orders");
    expect(after.configs).toMatchObject({ "retention.ms": "-1" });
    expect(after.id).not.toBe(before.id);
    expect(await onBoth("users list")).toEqual([[expect.anything()], []]);
    expect(await admin(site, NEW, "quotas list")).toContain("alice");
    expect((await admin(site, NEW, "groups describe workers")).match(/orders +[01] +3 /g)).toHaveLength(2);
    expect(await admin(site, NEW, "groups list --type")).toMatch(/workers +share/i);
    expect(await admin(site, NEW, "acls list")).toBe(await admin(site, OLD, "acls list"));
  });
});
