import { expect, test } from "vitest";
import { World } from "../../host/sim/world.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import { readMemberConfig } from "../config/member-config.ts";
import { sessionId, zxid } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import { encodeTransaction } from "../protocol/transactions.ts";
import { OPEN_ACL } from "../tree/acl.ts";
import type { TreeListener } from "../tree/tree.ts";
import { MemberData } from "./member-data.ts";

const nobody: TreeListener = { watchEvent: () => undefined, quotaExceeded: () => undefined };

test("a member with a full disk frees space by purging at startup, if autopurge is enabled", async () => {
  const world = new World({ seed: 7 });
  const node = world.addNode("a");
  const open = (settings: string): Promise<MemberData> => {
    const main = parseProperties(`dataDir=/zookeeper\nclientPort=2181\n${settings}`, "zoo.cfg");
    return MemberData.open(
      node.host,
      readMemberConfig({ main, origin: "zoo.cfg", myId: undefined, dynamic: undefined }).config,
      nobody,
    );
  };
  const data = await world.settle(open(""));
  for (let id = 1; id <= 6; id++) {
    const transaction = encodeTransaction(
      { clientId: sessionId(1n), cxid: id, zxid: zxid(id), time: 1 },
      {
        type: OpCode.create,
        record: { path: `/${id}`, data: Buffer.alloc(10_000, id), acl: OPEN_ACL, ephemeral: false, parentCVersion: -1 },
      },
    );
    data.database.append(transaction);
    await world.settle(data.database.flushed());
    data.database.apply(transaction);
    await world.settle(data.database.takeSnapshot());
  }
  await world.settle(data.close());
  node.disk.options.capacityBytes = node.disk.files.usedBytes;
  await expect(world.settle(open(""))).rejects.toMatchObject({ code: "ENOSPC" });
  const again = await world.settle(open("autopurge.purgeInterval=1"));
  expect(again.database.tree.lastZxid).toBe(6);
  const hasRoom = (freeBytes: number) => {
    node.disk.options.capacityBytes = node.disk.files.usedBytes + freeBytes;
    return world.settle(again.database.hasRoomForSnapshot());
  };
  expect([await hasRoom(100_000), await hasRoom(130_000)]).toEqual([false, true]);
  await world.settle(again.close());
});
