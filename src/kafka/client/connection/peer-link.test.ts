import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { errorCode } from "../../../lib/error.ts";
import { apiVersions } from "../../protocol/messages/api-versions.ts";
import { NegotiatedConnection } from "./api-negotiation.ts";
import { BrokerConnection } from "./broker-connection.ts";
import { PeerLink } from "./peer-link.ts";

async function stage() {
  const world = new World({ seed: 9 });
  const far = world.addNode("far");
  const near = world.addNode("near");
  for (const port of [9092, 9093]) await world.settle(far.host.net.listen({ port }, () => undefined));
  const peer = { address: { host: "far", port: 9092 } };
  const link = new PeerLink({
    address: () => peer.address,
    connect: (at) =>
      BrokerConnection.connect(near.host, { ...at, clientId: "1", connectTimeoutMs: 30_000, requestTimeoutMs: 30_000 }),
  });
  return { world, far, near, peer, link };
}

test("keeps its connection until that fails or the broker has another address", async () => {
  const { world, near, peer, link } = await stage();
  const [first, same] = await world.settle(Promise.all([link.connection(), link.connection()]));
  expect(same).toBe(first);
  peer.address = undefined;
  expect(await world.settle(link.connection())).toBe(first);
  peer.address = { host: "far", port: 9093 };
  const second = await world.settle(link.connection());
  expect([first.closed, second.closed, near.resources.connections]).toEqual([true, false, 1]);
  second.close();
  peer.address = undefined;
  expect(await world.settle(link.connection().catch(errorCode))).toBe("BROKER_NOT_AVAILABLE");
  peer.address = { host: "far", port: 9093 };
  expect((await world.settle(link.connection())).closed).toBe(false);
});

test("abandons an attempt to connect to a former address", async () => {
  const { world, far, near, peer, link } = await stage();
  world.net.clog(near, far, 500);
  const first = link.connection().catch(errorCode);
  peer.address = { host: "far", port: 9093 };
  const second = await world.settle(link.connection());
  await world.run({ forMs: 5000 });
  expect([await first, second.closed, near.resources.connections]).toEqual(["ECONNABORTED", false, 1]);
});

test("closing while connecting rejects pending requests immediately and leaks no connection", async () => {
  const { world, far, near, link } = await stage();
  world.net.clog(near, far, 500);
  const sent = link.send(apiVersions, 0, {}).then(String, errorCode);
  await world.run({ forMs: 100 });
  link.close();
  const before = world.nowMs;
  expect(await world.settle(sent)).toBe("ECONNABORTED");
  expect(world.nowMs).toBe(before);
  expect(await world.settle(link.send(apiVersions, 0, {}).then(String, errorCode))).toBe("ECONNABORTED");
  await world.run({ forMs: 5000 });
  expect(near.resources.connections).toBe(0);
});

test.each([0, 100])("closing after %d ms ends a handshake that the broker does not answer", async (forMs) => {
  const { world, near, peer } = await stage();
  const options = { clientId: "1", connectTimeoutMs: 30_000, requestTimeoutMs: 30_000 };
  const link = new PeerLink({
    address: () => peer.address,
    connect: (at, onHandshake) => NegotiatedConnection.connect(near.host, { ...at, ...options, onHandshake }),
  });
  const connecting = link.connection().catch(errorCode);
  await world.run({ forMs });
  link.close();
  await world.run({ forMs: 100 });
  expect([await connecting, near.resources.connections]).toEqual(["ECONNABORTED", 0]);
});
