// @tier release
import { expect, onTestFinished, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { TestAuthority } from "../../../test/support/security/certificates.ts";
import { damagedCluster } from "../../../test/support/simulated/damaged-cluster.ts";
import { doctor } from "../../cli/odradek/health/doctor.ts";
import { status } from "../../cli/odradek/health/status.ts";
import { realHost } from "../../host/real/host.ts";
import { diagnose } from "../doctor/diagnose.ts";
import { surveyCluster } from "./survey.ts";

const tls = { credentials: (await TestAuthority.create()).credentials(), verifiesHostName: true };
const PEERS = {
  "never responds": () => undefined,
  "closes the connection": (connection) => connection.destroy(),
  "speaks another protocol": (connection) => connection.write(Buffer.from("SSH-2.0-OpenSSH_9.2\r\n")),
};

test.each(
  Object.keys(PEERS).flatMap((peer) => [
    [peer, false],
    [peer, true],
  ]),
)("a port that %s (TLS: %s)", async (peer, usesTls) => {
  const host = realHost({ logLevel: "silent" });
  const listener = await host.net.listen({ host: "127.0.0.1", port: 0 }, (connection) =>
    connection.start({ data: () => PEERS[peer](connection), close: () => undefined }),
  );
  onTestFinished(() => listener.close());
  const servers = [{ host: "127.0.0.1", port: listener.port }];
  const security = usesTls ? { tls } : undefined;
  const target = { bootstrap: servers, zookeeper: { servers, chroot: "" }, security, zookeeperSecurity: security };
  const cluster = await surveyCluster(host, target, { timeoutMs: 500, thorough: true });
  const [{ code, message, fix }] = diagnose({ nodes: [], cluster }).flatMap(({ findings }) => findings);
  const hangs = peer === "never responds";
  expect([code, message.split("hangs").length - 1, fix.includes("suspended")]).toEqual([
    "unreachable",
    hangs ? 2 : 0,
    hangs,
  ]);
});

test("doctor and status name the one broker of three that hangs", async () => {
  const { brokers, world } = await damagedCluster(3, {}, [
    "zookeeper.session.timeout.ms=18000",
    "odradek.fast.failover.enable=false",
  ]);
  brokers.node(3).pause();
  const json = async (command: typeof doctor) => {
    const io = new PrintedIo(brokers.clientNode.host);
    expect(await world.settle(command({ dir: "/nowhere", timeout: 300, bootstrap: "kafka1", json: true }, io))).toBe(1);
    return JSON.parse(io.stdout);
  };
  expect((await json(doctor)).findings.filter(({ check }) => check === "cluster")).toMatchObject([
    { code: "advertised-unreachable", message: expect.stringMatching(/^Broker 3 .* hangs/) },
  ]);
  expect((await json(status)).brokers.map(({ error }) => error)).toEqual([
    null,
    null,
    expect.stringContaining("hangs"),
  ]);
});

test("doctor and status call a broker busy if it responds late, and advise no restart", async () => {
  const { brokers, world } = await damagedCluster(3);
  const run = async (command: typeof doctor, json: boolean) => {
    const { host } = brokers.clientNode;
    const io = new PrintedIo(host);
    brokers.node(3).pause();
    host.timers.after(2200, () => brokers.node(3).resume());
    expect(await world.settle(command({ dir: "/nowhere", timeout: 1000, bootstrap: "kafka3", json }, io))).toBe(0);
    return io.stdout;
  };
  expect(JSON.parse(await run(doctor, true)).findings.filter(({ check }) => check === "cluster")).toMatchObject([
    {
      code: "broker-busy",
      message: expect.stringMatching(/^Broker 3 /),
      fix: expect.stringMatching(/^Do not restart/),
    },
  ]);
  expect(JSON.parse(await run(status, true)).brokers.map(({ busy }) => busy)).toEqual([undefined, undefined, true]);
  expect(await run(status, false)).toMatch(/broker +3 .* up.*, busy/);
});
