import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { memberConfig } from "../../../test/support/zookeeper/zookeeper-member.ts";
import { World } from "../../host/sim/world.ts";
import { must } from "../../lib/assert.ts";
import { serveAdmin } from "./admin-server.ts";

const { log } = new World({ seed: 1 }).addNode("member").host;
const LOCAL = { dataDir: "/data", "admin.serverAddress": "127.0.0.1", "admin.serverPort": 0 };
const STORES = { "ssl.keyStore.location": "/node.pem", "ssl.trustStore.location": "/ca.pem" };

async function serve(settings: Readonly<Record<string, string | number>>): Promise<number> {
  const server = must(await serveAdmin(log, memberConfig({ ...LOCAL, ...settings }), () => undefined), "AdminServer");
  onTestFinished(() => server.close());
  return server.port;
}

test.each([
  [{}, undefined],
  [{ "admin.serverAddress": "127.0.0.1", "admin.commandURL": "/x" }, undefined],
  [{ "admin.enableServer": "false", "admin.serverPort": 9090 }, undefined],
  [{ "admin.enableServer": "true" }, { host: "0.0.0.0", port: 8080 }],
  [
    { "admin.serverPort": 9090, "admin.serverAddress": "[::1]" },
    { host: "::1", port: 9090 },
  ],
  ...[
    { ...STORES, secureClientPort: 2281 },
    { ...STORES, "client.portUnification": "true" },
    { "java.security.auth.login.config": "/jaas.conf" },
  ].flatMap((secure) => [
    [
      { ...secure, "admin.serverPort": 9090 },
      { host: "127.0.0.1", port: 9090 },
    ],
    [
      { ...secure, "admin.serverPort": 9090, "admin.serverAddress": "0.0.0.0" },
      { host: "0.0.0.0", port: 9090 },
    ],
  ]),
])("the config %j gives the AdminServer the address %j", (settings, address) => {
  expect(memberConfig({ dataDir: "/data", ...settings }).adminAddress).toEqual(address);
});

test.each([
  ["/", ""],
  ["zk/", "/zk"],
  ['/a "b"', "/a%20%22b%22"],
])("serves below the command URL %s while the member starts", async (url, path) => {
  const base = `http://127.0.0.1:${await serve({ "admin.commandURL": url })}${path}`;
  expect(await (await fetch(base)).text()).toContain(`<a href="${path}/ruok">ruok</a>`);
  expect(await (await fetch(`${base}/ruok`)).json()).toEqual({
    command: "ruok",
    error: "This ZooKeeper instance is not currently serving requests",
  });
  expect(await (await fetch(`${base}/constructor`)).json()).toMatchObject({ error: "Unknown command: constructor" });
});

test.each([
  ["127.0.0.1", "Host: other.example:8080\r\n", 403],
  ["127.0.0.1", "Host: localhost.other.example\r\n", 403],
  ["127.1", "Host: other.example\r\n", 403],
  ["127.0.0.1", "Host: LocalHost:8080\r\n", 200],
  ["127.0.0.1", "", 200],
  ["0.0.0.0", "Host: other.example\r\n", 200],
])("on %s, a request with %j gets status %i", async (address, header, status) => {
  const socket = connect(await serve({ "admin.serverAddress": address }), "127.0.0.1");
  socket.write(`GET /commands/dump HTTP/1.0\r\n${header}\r\n`);
  expect(String(await once(socket, "data"))).toMatch(`HTTP/1.1 ${status}`);
  socket.destroy();
});

test.each(["127.0.1.1", "127.0.0.1", "localhost"])(
  "on %s and loopback, listens on no other address",
  async (address) => {
    const port = await serve({ "admin.serverAddress": address, "odradek.listenOnLoopback": "true" });
    for (const host of [address, "127.0.0.1"])
      expect((await fetch(`http://${host}:${port}/commands`)).status).toBe(200);
    await expect(once(connect(port, "127.0.0.2"), "connect")).rejects.toMatchObject({ code: "ECONNREFUSED" });
  },
);

test("does not settle for loopback if the machine lacks its address", async () => {
  await expect(serve({ "admin.serverAddress": "192.0.2.1", "odradek.listenOnLoopback": "true" })).rejects.toThrow(
    "EADDRNOTAVAIL",
  );
});

test("closes a connection after admin.idleTimeout", async () => {
  const socket = connect(await serve({ "admin.idleTimeout": 20 }), "127.0.0.1");
  await once(socket.resume(), "close");
  expect(socket.bytesRead).toBe(0);
});

test("names the keys to change if the port is taken", async () => {
  await expect(serve({ "admin.serverPort": await serve({}) })).rejects.toMatchObject({
    code: "ERR_ADMIN_PORT",
    message: expect.stringMatching(/EADDRINUSE.*admin\.serverPort/) as string,
  });
});
