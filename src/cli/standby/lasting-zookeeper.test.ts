import { expect, test } from "vitest";
import { World } from "../../host/sim/world.ts";
import { create, sendOne, ZkCode } from "../../kafka/znodes/requests.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import { readMemberConfig } from "../../zookeeper/config/member-config.ts";
import { StandaloneMember } from "../../zookeeper/server/standalone-member.ts";
import { LastingZooKeeper } from "./lasting-zookeeper.ts";

test("waits once in an outage, and works again with an ensemble that has returned with older data", async () => {
  const world = new World({ seed: 1, expected: () => false });
  const [member, client] = [world.addNode("zookeeper"), world.addNode("client")];
  const main = parseProperties("dataDir=/zookeeper\nclientPort=2181\n", "zoo.cfg");
  const { config } = readMemberConfig({ main, origin: "zoo.cfg", myId: undefined, dynamic: undefined });
  await world.settle(StandaloneMember.start(member.host, config));
  const zookeeper = new LastingZooKeeper(client.host, parseConnectString("zookeeper:2181"), {}, 5000);
  const write = async () => {
    const startMs = world.nowMs;
    const { code } = await world.settle(zookeeper.run(sendOne(create("/a", Buffer.alloc(0)))).catch((error) => error));
    return [code, Math.round((world.nowMs - startMs) / 1000)];
  };
  expect(await write()).toEqual([ZkCode.OK, 0]);

  member.replace();
  await world.run({ forMs: 100 });
  expect([await write(), await write()]).toEqual([
    ["ERR_UNREACHABLE", 5],
    ["ERR_UNREACHABLE", 0],
  ]);
  await world.settle(StandaloneMember.start(member.start(), config));
  await world.run({ forMs: 5000 });
  expect(await write()).toEqual([ZkCode.OK, 0]);
});
