import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";
import { join } from "node:path";
import tls from "node:tls";
import { pathToFileURL } from "node:url";
import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type * as Library from "../../src/index.ts";
import { TestAuthority } from "../support/security/certificates.ts";
import { freePlace, ODRADEK, up, type Place, type Running } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { HAS_PROC } from "../support/harness/process-table.ts";
import { run } from "../support/harness/processes.ts";

const script = (name: string, args: string[]) => run(join(packageRoot, "bin", name), args);

/** The TCP addresses that these processes listen on. */
function listening(pids: readonly number[]): { host: string; port: number }[] {
  const sockets = new Set(
    pids.flatMap((pid) =>
      fs.readdirSync(`/proc/${pid}/fd`).flatMap((fd) => {
        try {
          return fs.readlinkSync(`/proc/${pid}/fd/${fd}`);
        } catch {
          return [];
        }
      }),
    ),
  );
  return Object.entries({ tcp: "127.0.0.1", tcp6: "::1" })
    .filter(([table]) => fs.existsSync(`/proc/net/${table}`))
    .flatMap(([table, loopback]) =>
      fs
        .readFileSync(`/proc/net/${table}`, "utf8")
        .split("\n")
        .map((line) => line.trim().split(/\s+/))
        .filter((fields) => fields[3] === "0A" && sockets.has(`socket:[${fields[9]}]`))
        .map((fields) => ({ host: loopback, port: Number.parseInt(fields[1]!.split(":")[1]!, 16) })),
    );
}

/** What the server sends, after TLS if there is any, until it closes the connection. */
async function responseTo(socket: net.Socket, request: Buffer): Promise<Buffer> {
  const chunks: Buffer[] = [];
  socket.on("data", (chunk) => chunks.push(chunk)).on("error", () => undefined);
  socket.write(request);
  await new Promise((done) => socket.once("close", done));
  return Buffer.concat(chunks);
}

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
const zeros = (bytes: number): string => "00".repeat(bytes);

/** What a client or a peer without credentials sends first. */
const GREETINGS = {
  "a four-letter word": Buffer.from("srvr"),
  "a ZooKeeper session": hex(`0000002c ${zeros(12)} 00007530 ${zeros(8)} 00000010 ${zeros(16)}`),
  "Kafka's Metadata request": hex("0000000f 0003 0001 00000001 0001 78 ffffffff"),
  "a voter's id": hex("0000000000000063"),
  "a follower's greeting": hex(`0000000b ${zeros(8)} 00000014 0000000000000063 00010000 ${zeros(8)} ffffffff`),
};

describe.runIf(process.platform === "linux")("odradek up --secure", () => {
  let place: Place;
  let running: Running;
  const odradek = (line: string, input = "") => run(ODRADEK, [...line.split(" "), "--dir", place.directory], { input });
  const succeed = async (line: string, input = "") => {
    const finished = await odradek(line, input);
    if (finished.code !== 0) throw new Error(`odradek ${line}: ${finished.stdout}${finished.stderr}`);
    return finished.stdout;
  };
  const client = (name: string) => join(place.directory, "clients", name);

  beforeAll(async () => {
    place = await freePlace();
    running = await up({ ...place, flags: [...place.flags, "--secure", "--console-port", "0"] });
    await succeed("topics create payroll");
    await succeed("produce payroll", "salaries\n");
  });
  afterAll(async () => {
    await running?.process.stop("SIGTERM");
    place.remove();
  });

  test.runIf(HAS_PROC)("no port of Kafka or ZooKeeper responds to a client without credentials", async () => {
    const ports = listening(Object.values(running.ready.pids.nodes));
    // Three each of Kafka's, ZooKeeper's client and election ports, and at least the leader's quorum port.
    expect(ports.length).toBeGreaterThanOrEqual(10);
    const ca = fs.readFileSync(client("ca.pem"));
    const { key, certificate: cert } = await (
      await TestAuthority.create()
    ).issue("CN=odradek", ["localhost", "127.0.0.1"]);
    for (const at of ports) {
      await Promise.all(
        Object.entries(GREETINGS).map(async ([name, greeting]) => {
          const what = `${name} at port ${at.port}`;
          // At most a TLS alert.
          const plain = await responseTo(net.connect(at), greeting);
          expect(`${what}: ${plain.toString("hex")}`).toMatch(/: (1503.{10})?$/);
          // Kafka takes a TLS client without a certificate, and would wait for the rest of another protocol's bytes.
          const isKafka = running.ready.kafka.includes(`localhost:${at.port}`);
          if (isKafka && !name.startsWith("Kafka")) return;
          for (const own of [{}, { key, cert }])
            expect(`${what}: ${String(await responseTo(tls.connect({ ...at, ca, ...own }), greeting))}`).toBe(
              `${what}: `,
            );
        }),
      );
    }
    // The same requests do get a response with the administrator's certificate.
    const pem = fs.readFileSync(client("admin.zookeeper.pem"));
    const member = ports.find(({ port }) => running.ready.zookeeper[0] === `localhost:${port}`);
    const asAdmin = () => tls.connect({ ...member, ca, key: pem, cert: pem });
    expect(String(await responseTo(asAdmin(), GREETINGS["a four-letter word"]))).toContain("Mode: ");
    const session = asAdmin();
    session.write(GREETINGS["a ZooKeeper session"]);
    await once(session, "data");
    session.destroy();
  });

  test.runIf(HAS_PROC)("the only other port is the console's, which needs its token", async () => {
    const url = new URL(running.ready.console!);
    expect(listening([running.ready.pids.up]).map(({ port }) => port)).toEqual([Number(url.port)]);
    const token = fs.readFileSync(running.ready.consoleTokenFile!, "utf8").trim();
    const topics = new URL("/api/topics", url);
    expect((await fetch(topics)).status).toBe(401);
    expect(await (await fetch(topics, { headers: { authorization: `Bearer ${token}` } })).text()).toContain("payroll");
  });

  test("a new user may do nothing until an ACL allows it, and a wrong password is refused", async () => {
    await succeed("users create alice", "alice-hunter2\n");
    const config = (name: string, mechanism: string, user: string, password: string) => {
      const lines = [
        "security.protocol=SASL_SSL",
        `ssl.ca.location=${client("ca.pem")}`,
        `sasl.mechanism=${mechanism}`,
      ];
      fs.writeFileSync(client(name), [...lines, `sasl.username=${user}`, `sasl.password=${password}`].join("\n"));
      return `--command-config ${client(name)}`;
    };
    const alice = config("alice", "SCRAM-SHA-512", "alice", "alice-hunter2");
    await expect
      .poll(async () => (await odradek(`topics describe payroll ${alice}`)).stderr, { timeout: 20_000 })
      .toContain("not authorized to describe topic payroll");
    expect(await odradek(`topics create mine ${alice}`)).toMatchObject({ code: 1 });
    const guess = await odradek(`topics list ${config("guess", "PLAIN", "admin", "admin")}`);
    expect(guess).toMatchObject({ code: 1, stderr: expect.stringContaining("Invalid username or password") });
    await succeed("acls add --principal alice --producer --topic payroll");
    await expect.poll(() => succeed(`topics list ${alice}`), { timeout: 20_000 }).toContain("payroll");
  });

  test("the commands and the scripts work with the directory's files", async () => {
    const [zookeeper = ""] = running.ready.zookeeper;
    const admin = client("admin.properties");
    expect(running.ready).toMatchObject({ clientFiles: { java: admin, ca: client("ca.pem") } });
    const node = join(place.directory, "node-2");
    const tlsFile = ["--zk-tls-config-file", admin];
    const [status, doctor, consumed, ofNode, remote, server, listed, user, acl] = await Promise.all([
      succeed("status --json"),
      succeed("doctor --json"),
      succeed("consume payroll --from-beginning --max 1"),
      run(ODRADEK, ["status", "--dir", node, "--timeout", "20000"]),
      run(ODRADEK, ["status", "--zookeeper", zookeeper, "--command-config", admin, "--timeout", "20000"]),
      script("zkServer.sh", ["status", join(node, "config/zookeeper.properties")]),
      script("kafka-topics.sh", ["--zookeeper", zookeeper, "--command-config", admin, "--list"]),
      script("kafka-configs.sh", [
        "--zookeeper",
        zookeeper,
        ...tlsFile,
        ..."--alter --user bob --add-config SCRAM-SHA-256=[password=hunter2]".split(" "),
      ]),
      script("kafka-acls.sh", [
        ...tlsFile,
        ...`--authorizer-properties zookeeper.connect=${zookeeper} --add --allow-principal User:bob --topic logs`.split(
          " ",
        ),
      ]),
    ]);
    expect(JSON.parse(status)).toMatchObject({ healthy: true });
    expect(JSON.parse(doctor).findings.filter(({ code }) => code !== "temporary-directory")).toEqual([]);
    expect(consumed).toBe("salaries\n");
    for (const finished of [ofNode, remote, user, acl]) expect(finished).toMatchObject({ code: 0, stderr: "" });
    expect(server.stdout).toMatch(/Client SSL: true\.\nMode: /);
    expect(listed.stdout).toContain("payroll");
    const aclOf = async (path: string) => (await run(ODRADEK, ["zk", "--dir", place.directory, "getAcl", path])).stdout;
    expect(await aclOf("/config/users/bob")).toBe("'x509,'CN=odradek\n: cdrwa\n");
    expect(await aclOf("/kafka-acl/Topic/logs")).toBe("'x509,'CN=odradek\n: cdrwa\n'world,'anyone\n: r\n");
  });

  test("no output or log holds a secret", () => {
    const read = (path: string) => fs.readFileSync(join(place.directory, path), "utf8");
    const { authority: _authority, ...passwords } = JSON.parse(read("odradek.secrets.json"));
    const output = running.process.output + [1, 2, 3].map((id) => read(`node-${id}/node.log`)).join("");
    for (const secret of [...Object.values(passwords), "PRIVATE KEY"]) expect(output).not.toContain(secret);
  });
});

test.concurrent.each([false, true])("the test kit works with secure and inProcess: %s", async (inProcess) => {
  const { startCluster } = (await import(
    pathToFileURL(join(packageRoot, "dist/bundle/index.mjs")).href
  )) as typeof Library;
  const cluster = await startCluster({ secure: true, inProcess, topics: ["orders"] });
  try {
    const producer = new Kafka({ ...cluster.kafkajs, logLevel: logLevel.NOTHING }).producer({
      retry: { retries: 0 },
      createPartitioner: () => () => 0,
    });
    await producer.connect();
    const send = (value: string) => producer.send({ topic: "orders", messages: [{ value }] });
    await send("first");
    const injection = await cluster.inject({ api: "Produce", error: "POLICY_VIOLATION", times: 1 });
    await expect(send("lost")).rejects.toMatchObject({ type: "POLICY_VIOLATION" });
    expect(injection.count).toBe(1);
    await producer.disconnect();

    const leader = await cluster.leaderOf("orders");
    await cluster.stop(leader);
    await cluster.produce("orders", "second");
    expect((await cluster.consume("orders")).map(({ value }) => value)).toEqual(["first", "second"]);
    await cluster.start(leader);
    await cluster.isolate(leader);
    await cluster.pause(leader);
    await cluster.reset();
    expect(await cluster.consume("orders")).toEqual([]);
    expect(fs.readFileSync(cluster.clientFiles!.librdkafka, "utf8")).toContain(cluster.librdkafka["sasl.password"]);
  } finally {
    await cluster.close();
  }
});
