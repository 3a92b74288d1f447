import { describe, expect, test } from "vitest";
import { reportSkipped } from "../support/harness/skipped.ts";
import type { BareServer } from "./bare-server.ts";
import { FAILOVER_MS_MAX } from "./clients.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, SPARE_ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`the return of a replaced room on bare servers: it needs ${missing}`);

const POLLING = { timeout: FAILOVER_MS_MAX, interval: 500 };
const [OLD, NEW] = [ADDRESSES[2], SPARE_ADDRESSES[0]];

describe.runIf(missing === undefined)("a room that was replaced", () => {
  const deployment = Deployment.forSuite([...ADDRESSES, NEW]);

  const read = (topic: string) => deployment().shell(`kcat -C -e -q -b ${ADDRESSES[0]} -t ${topic}`);
  const write = (value: string) => deployment().shell(`echo ${value} | kcat -P -b ${ADDRESSES[0]} -t single`);

  async function expectOut(server: BareServer): Promise<void> {
    const show = "systemctl show -p ActiveState -p ExecMainStatus -p NRestarts";
    for (const [unit, role] of Object.entries({ zookeeper: "ZooKeeper member 3", kafka: "broker 3" })) {
      await expect
        .poll(async () => (await server.succeed(`${show} ${unit}`)).trim().split("\n").toSorted(), POLLING)
        .toEqual(["ActiveState=failed", "ExecMainStatus=78", "NRestarts=0"]);
      expect(await server.succeed(`journalctl -b -p err -u ${unit}`)).toContain(
        `the server at ${NEW} has replaced this one (${OLD}) as ${role}`,
      );
    }
  }

  async function expectThirdNodeAt(address: string): Promise<void> {
    await expect
      .poll(() => deployment().status(), POLLING)
      .toMatchObject({
        healthy: true,
        members: [{}, {}, { address: `${address}:2181` }],
        brokers: [{}, {}, { address: `${address}:9092` }],
      });
    await deployment().expectClientProgress();
  }

  test("is lost, and a new server takes its id", async () => {
    const site = deployment();
    await site.init("--racks", "a,b,c");
    site.edit((file) => (file.settings = { "offsets.topic.num.partitions": 4, "group.initial.rebalance.delay.ms": 0 }));
    await site.deploy();
    await site.startClients();
    await site.succeed("topics", "create", "single", "--replica-assignment", "3", "--bootstrap", `${OLD}:9092`);
    await write("old");
    await site.server(3).kill();
    site.edit((file) => (file.hosts[2].address = NEW));
    await site.succeed("deploy", "--yes", "--accept-data-loss");
    await expectThirdNodeAt(NEW);
    await write("new");
  });

  test("stays out when its power returns, and while all nodes restart under load", async () => {
    const site = deployment();
    await site.server(3).boot();
    await expectOut(site.server(3));
    const { stdout } = await site.server(3).run("/opt/kafka/bin/odradek doctor --dir /opt/kafka");
    expect(stdout).toContain(`odradek deploy has replaced this server (${OLD})`);
    expect(stdout).not.toMatch(/systemctl start|odradek fresh/);
    await site.succeed("restart");
    await expectThirdNodeAt(NEW);
    expect(await read("single")).toBe("new\n");
    await site.expectNoChange();
  });

  test("stays out when it boots while the new server is down", async () => {
    const site = deployment();
    await site.server(4).succeed("systemctl stop kafka zookeeper");
    await site.server(3).reboot();
    await expectOut(site.server(3));
    await site.server(4).succeed("systemctl start zookeeper kafka");
    await expectThirdNodeAt(NEW);
  });

  test("gets its id and its records back when the cluster file lists it again", async () => {
    const site = deployment();
    site.edit((file) => (file.hosts[2].address = OLD));
    expect(await site.succeed("deploy", "--yes", "--accept-data-loss")).toContain("reverses a later deploy");
    await expectThirdNodeAt(OLD);
    expect(await read("single")).toBe("old\n");
  });

  test("has lost no acknowledged record", () => deployment().expectNothingLost());

  // An earlier release's deploy gives an id back without withdrawing the order.
  test.each(["runs", "is stopped"])(
    "restarts despite an order that is out of date, while the cluster %s",
    async (state) => {
      const site = deployment();
      const zk = (...command: string[]) => site.succeed("zk", "--zookeeper", `${ADDRESSES[0]}:2181`, ...command);
      await zk("create", `/replaced-servers/${OLD}`, JSON.stringify({ id: 3, by: NEW }));
      if (state === "is stopped") {
        for (const unit of ["kafka", "zookeeper"])
          await Promise.all([1, 2, 3].map((number) => site.server(number).succeed(`systemctl stop ${unit}`)));
      }
      await site.succeed("restart", ...(state === "runs" ? ["3"] : []));
      expect(await zk("ls", "/replaced-servers")).toContain(`[${NEW}]`);
      expect(await read("single")).toBe("old\n");
    },
  );
});
