import { expect, test } from "vitest";
import type { Host } from "../../host/host.ts";
import { World } from "../../host/sim/world.ts";
import { OperationalError } from "../../lib/error.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import { readMemberConfig } from "../config/member-config.ts";
import { QuorumMember } from "./quorum-member.ts";

test("a member whose address comes up late waits for it on each of its ports", async () => {
  const world = new World({ seed: 1 });
  const { host } = world.addNode("m1");
  const misses = new Map<number, number>();
  const late: Host = {
    ...host,
    net: {
      connect: (options) => host.net.connect(options),
      listen: (options, accept) => {
        const missed = misses.get(options.port) ?? 0;
        if (missed === 5) return host.net.listen(options, accept);
        misses.set(options.port, missed + 1);
        return Promise.reject(new OperationalError("EADDRNOTAVAIL", "no such address"));
      },
    },
  };
  const main = parseProperties(
    "dataDir=/zk\nclientPort=2181\ninitLimit=10\nsyncLimit=4\npreAllocSize=64\n" +
      "server.1=m1:2888:3888\nserver.2=m2:2888:3888\nserver.3=m3:2888:3888",
    "zoo.cfg",
  );
  const { config } = readMemberConfig({ main, origin: "zoo.cfg", myId: "1", dynamic: undefined });
  const member = await world.settle(QuorumMember.start(late, config));
  expect(misses).toEqual(
    new Map([
      [2181, 5],
      [3888, 5],
    ]),
  );
  await world.settle(member.close());
});
