import { describe, expect, test } from "vitest";
import { reportSkipped } from "../support/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork, SPARE_ADDRESSES } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`changing the hosts of bare servers: it needs ${missing}`);

describe.runIf(missing === undefined)("editing hosts", () => {
  const deployment = Deployment.forSuite([...ADDRESSES, ...SPARE_ADDRESSES]);
  const [fourth, fifth] = SPARE_ADDRESSES;

  async function expectNodes(nodes: Record<number, string>): Promise<void> {
    const site = deployment();
    const at = (port: number) =>
      Object.entries(nodes).map(([id, host]) => ({ id: Number(id), address: `${host}:${port}` }));
    const { members, brokers, healthy } = await site.status();
    members.sort((a: { id: number }, b: { id: number }) => a.id - b.id);
    expect({ members, brokers, healthy }).toMatchObject({ healthy: true, members: at(2181), brokers: at(9092) });
    await site.expectNoChange();
    await site.expectClientProgress();
  }

  test("three nodes start", async () => {
    const site = deployment();
    await site.init();
    site.edit((file) => Object.assign(file.settings, { "zookeeper.session.timeout.ms": 8000 }));
    await site.deploy();
    await site.startClients();
  });

  test("a running node is replaced", async () => {
    const site = deployment();
    site.edit((file) => (file.hosts[0].address = fourth));
    await site.deploy();
    await expectNodes({ 1: fourth, 2: ADDRESSES[1], 3: ADDRESSES[2] });
    expect((await site.server(1).run("systemctl is-active kafka zookeeper")).stdout).toBe("inactive\ninactive\n");
  });

  test("a dead node is replaced", async () => {
    const site = deployment();
    await site.server(3).kill();
    site.edit((file) => (file.hosts[2].address = fifth));
    expect((await site.deploy()).findings).toContainEqual(expect.objectContaining({ code: "former-node-lost" }));
    await expectNodes({ 1: fourth, 2: ADDRESSES[1], 3: fifth });
  });

  test("one run adds a node, drains another and removes it", async () => {
    const site = deployment();
    site.edit((file) => (file.hosts[1] = { id: 4, address: ADDRESSES[0] }));
    const refused = await site.odradek("deploy", "--yes");
    expect(refused).toMatchObject({ code: 1, stdout: expect.stringContaining("holds the data of broker 1") });
    await site.server(1).succeed("odradek fresh /opt/kafka --yes");

    const { steps } = await site.deploy();
    expect(steps).toContainEqual({ kind: "drain", brokers: [2] });
    await expectNodes({ 1: fourth, 3: fifth, 4: ADDRESSES[0] });
    expect(await site.server(2).succeed("ls /etc/systemd/system")).not.toMatch(/kafka|zookeeper/);
    await site.expectNothingLost();
  });
});
