import { expect, test } from "vitest";
import { EXPIRED, TestAuthority } from "../../../test/support/security/certificates.ts";
import { World } from "../../host/sim/world.ts";
import { credentialSource } from "./stores.ts";

const ca = await TestAuthority.create();
const [expired, valid, elsewhere] = await Promise.all([
  ca.issue("CN=member", ["m1"], EXPIRED),
  ca.issue("CN=member", ["m1"]),
  ca.issue("CN=member", ["elsewhere"]),
]);

test("a member warns about its own certificate, and keeps it if the next one would fail", async () => {
  const world = new World({ seed: 1, logLinesMax: 100 });
  const node = world.addNode("m1");
  let own = expired;
  const readFile = async (path) => Buffer.from(path === "/ca.pem" ? ca.root.certificate : own.key + own.certificate);
  const settings = {
    keyStore: { setting: "ssl.quorum.keyStore.location", path: "/own.pem" },
    trustStore: { setting: "ssl.quorum.trustStore.location", path: "/ca.pem" },
    protocol: "TLS",
  };
  const use = { isForPeers: true, clientAuth: "required", expected: { host: "m1", setting: "server.1" } };
  const source = await world.settle(credentialSource({ ...node.host, disk: { readFile } }, settings, use, true));
  for (own of [valid, elsewhere]) {
    await world.run({ forMs: 15_000 });
    expect(source.current.identity.chain).toEqual([valid.certificate]);
  }
  source.close();
  await world.run({ forMs: 60_000 });
  expect(node.log.lines()).toEqual([
    expect.stringMatching(/will fail.*keyStore.location \(\/own.pem\): its certificate CN=member has expired/),
    expect.stringMatching(/Reloaded TLS certificates/),
    expect.stringMatching(/keeping the previous ones[^]*is not for m1/),
  ]);
});
