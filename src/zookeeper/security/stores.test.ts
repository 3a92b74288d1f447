import { expect, test } from "vitest";
import { EXPIRED, TestAuthority } from "../../../test/support/security/certificates.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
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

test("without reloading, a member keeps its stores until its certificate's last minutes", async () => {
  const world = new World({ seed: 1 });
  const { host } = world.addNode("m1");
  const first = await ca.issue("CN=member", ["m1"], {
    notBefore: new Date(0),
    notAfter: new Date(host.clock.wallMs() + 400_000),
  });
  const install = (own) => world.settle(replaceTextFile(host.disk, "/", "own.pem", own.key + own.certificate));
  await install(first);
  const settings = {
    keyStore: { setting: "ssl.keyStore.location", path: "/own.pem" },
    trustStore: {},
    protocol: "TLS",
  };
  const source = await world.settle(credentialSource(host, settings, { clientAuth: "none" }, false));
  await install(valid);
  for (const { certificate } of [first, valid]) {
    await world.run({ forMs: 60_000 });
    expect(source.current.identity.chain).toEqual([certificate]);
  }
});
