import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { connectAtOnce, fetchBacklog, prepareTopics } from "../support/busy/busy-broker.ts";
import { mostHandshakesPerRoundTrip } from "../support/busy/handshakes.ts";
import { startOdradekBroker, type OdradekBroker } from "../support/clusters/odradek-broker.ts";
import { freePort } from "../support/harness/processes.ts";
import { TestAuthority } from "../support/security/certificates.ts";
import { startOurZooKeeper, type OurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

const ROUND_TRIPS_MAX = 10;
const HANDSHAKES = 300;

/** A pause of this process can raise one count, whereas a broker that starves a client raises every one. */
async function expectBelow(limit: number, count: () => Promise<number>): Promise<void> {
  const first = await count();
  expect(first < limit ? first : await count()).toBeLessThan(limit);
}

describe("a busy broker", () => {
  let zookeeper: OurZooKeeper;
  let broker: OdradekBroker;
  let address: string;
  let tlsPort: number;

  beforeAll(async () => {
    [address, tlsPort] = [`127.0.0.1:${await freePort()}`, await freePort()];
    const authority = await TestAuthority.create();
    zookeeper = await startOurZooKeeper();
    broker = await startOdradekBroker({
      brokerId: 1,
      zookeeper: `127.0.0.1:${zookeeper.port}`,
      settings: {
        listeners: `PLAINTEXT://${address},SSL://127.0.0.1:${tlsPort}`,
        ...authority.properties(await authority.issue("CN=broker", ["127.0.0.1"])),
      },
    });
    await prepareTopics(address);
  });

  afterAll(async () => {
    await broker?.remove();
    await zookeeper?.stop();
  });

  test("reads a backlog from 300 partitions within a few of the producers' round trips", async () => {
    await expectBelow(ROUND_TRIPS_MAX, async () => (await fetchBacklog(address)).roundTrips);
  });

  test("answers 300 new connections within a few of the producers' round trips", async () => {
    await expectBelow(ROUND_TRIPS_MAX, async () => (await connectAtOnce(address)).roundTrips);
  });

  test("serves an open connection between TLS handshakes", async () => {
    await expectBelow(HANDSHAKES / 3, () => mostHandshakesPerRoundTrip(address, { tlsPort, count: HANDSHAKES }));
  });
});
