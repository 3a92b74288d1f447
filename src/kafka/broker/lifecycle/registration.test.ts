import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import type { SimNode } from "../../../host/sim/node.ts";
import { must } from "../../../lib/assert.ts";
import { ZooKeeperClient } from "../../../zookeeper/client/client.ts";
import { ClusterAdmin } from "../../client/admin/cluster-admin.ts";

const SESSION_FILE = "/kafka/.zookeeper-session";
const WAITED = "waiting for the other session to expire";

function write(node: SimNode, path: string, content: Buffer): void {
  const { files } = node.disk;
  files.makeDirectory(path.slice(0, path.lastIndexOf("/")));
  const file = files.create(path);
  files.truncate(file, 0);
  files.write(file, [content], 0);
}

async function setUp(count = 1) {
  const brokers = await SimulatedBrokers.start(count);
  const zk = new ZooKeeperClient(brokers.clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 6000 });
  zk.start();
  const epochOf = async (id: number) => {
    const found = await brokers.world.settle(zk.exists(`/brokers/ids/${id}`));
    return found.ok ? found.value.czxid : undefined;
  };
  return { brokers, zk, epochOf, log: (id: number) => brokers.node(id).log.lines().join("\n") };
}

test.each([
  ["the same machine", "/copy"],
  ["a clone with the same name and paths", "/kafka"],
])("a copy of a running broker on %s is refused", async (_, directory) => {
  const { brokers, epochOf } = await setUp();
  const original = brokers.node(1);
  const target = directory === "/copy" ? original : brokers.world.addNode("clone");
  for (const name of [".zookeeper-session", "meta.properties", ".lock"])
    write(target, `${directory}/${name}`, must(original.disk.peek(`/kafka/${name}`), name));
  const epoch = await epochOf(1);
  const settings = [`log.dirs=${directory}`, "listeners=PLAINTEXT://:9093"];
  // The second attempt reads the session file that the first one wrote.
  for (let attempt = 0; attempt < 2; attempt++) {
    const copy = brokers.startOn({ ...target.host, hostName: original.name }, 1, settings).catch(String);
    expect(await brokers.world.settle(copy)).toMatch(/kafka1:9092.*broker\.id/);
    expect(await epochOf(1)).toBe(epoch);
  }
});

test("a killed broker replaces its registration without waiting", async () => {
  const { brokers, epochOf, log } = await setUp();
  const epoch = await epochOf(1);
  brokers.kill(1);
  await brokers.start(1);
  expect(await epochOf(1)).toBeGreaterThan(must(epoch, "epoch"));
  expect(log(1)).not.toContain(WAITED);
});

test.each(["a reboot", "a run that recorded no lock"])(
  "after %s a broker waits for its session to expire",
  async (event) => {
    const { brokers, log } = await setUp();
    const node = brokers.node(1);
    brokers.kill(1);
    if (event === "a reboot") node.powerLoss();
    else write(node, SESSION_FILE, Buffer.from(String(node.disk.peek(SESSION_FILE)).replace(/lock\.id=.*\n/, "")));
    await brokers.start(1);
    expect(log(1)).toContain(WAITED);
  },
);

test.each([1, 2])("broker %i registers again each time its registration is deleted", async (id) => {
  const { brokers, zk, epochOf, log } = await setUp(2);
  const { world } = brokers;
  const admin = new ClusterAdmin(brokers.client());
  await world.settle(admin.createTopic({ name: "t", assignment: [[id]] }));
  for (let round = 0; round < 2; round++) {
    const epoch = must(await epochOf(id), "epoch");
    await world.settle(zk.delete(`/brokers/ids/${id}`));
    await world.run({ forMs: 2000 });
    expect(await epochOf(id)).toBeGreaterThan(epoch);
    expect(await world.settle(admin.topics({ internal: false }))).toMatchObject([{ partitions: [{ leader: id }] }]);
  }
  expect(log(id).match(/registration was deleted/g)).toHaveLength(2);
});
