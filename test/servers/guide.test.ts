// @tier release
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { docsBlock } from "../support/harness/docs-blocks.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { serverTarball } from "../support/deploy/server-tarball.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import type { BareServer } from "./bare-server.ts";
import { BOOTSTRAP, PARTITIONS, Producer, waitForBrokers, waitForHealth } from "./clients.ts";
import { KAFKA_UNIT, SERVER_PROPERTIES, ZOOKEEPER_PROPERTIES, ZOOKEEPER_UNIT } from "./guide-files.ts";
import { TestNetwork } from "./test-network.ts";
import { succeed } from "./shell.ts";

const STOP_MS_MAX = 15_000;
/** The last broker may wait out two backoffs of 5 s for followers that are stopping too, and then 6 s for a quorum. */
const STOP_ALL_MS_MAX = STOP_MS_MAX + 10_000;
const TOPICS = ["orders", "__consumer_offsets"];
const SERVICES = ["zookeeper", "kafka"];
const POLL = { timeout: 30_000, interval: 300 };
const SHIPPED_PROPERTIES = readFileSync(join(packageRoot, "config/server.properties"), "utf8");

const manual = (word: string) => docsBlock("docs/operate/servers.md", "sh", word);

/** Writes a record and reads it back in a consumer group, with the tarball's scripts. */
async function roundTrip(server: BareServer, topic: string): Promise<string> {
  const target = `--bootstrap-server ${server.address}:9092 --topic ${topic}`;
  return server.succeed(`
    echo hello | /opt/kafka/bin/kafka-console-producer.sh ${target} --request-required-acks -1
    /opt/kafka/bin/kafka-console-consumer.sh ${target} --group ${topic} --from-beginning --max-messages 1`);
}

async function unitState(server: BareServer, unit: string): Promise<Record<string, string>> {
  const shown = await server.succeed(`systemctl show ${unit} -p ActiveState,Result,NRestarts,ExecMainStatus,MainPID`);
  return Object.fromEntries(shown.match(/.+/g)?.map((line) => line.split("=")) ?? []);
}

async function doctor(server: BareServer) {
  const { code, stdout } = await server.run("/opt/kafka/bin/odradek doctor --json");
  return { code, findings: JSON.parse(stdout).findings };
}

const warningsOf = (server: BareServer) => server.succeed("journalctl -q -b -p warning -u zookeeper -u kafka");

async function stopCleanly(server: BareServer, withinMs = STOP_MS_MAX): Promise<void> {
  const begin = performance.now();
  await server.succeed("systemctl stop kafka zookeeper");
  expect(performance.now() - begin).toBeLessThan(withinMs);
  for (const unit of SERVICES)
    expect(await unitState(server, unit)).toMatchObject({ ActiveState: "inactive", Result: "success" });
}

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`the guide on three bare servers: it needs ${missing}`);

/** The tests share the servers and run in order. */
describe.runIf(missing === undefined)("three bare servers", () => {
  let network: TestNetwork;
  let [first, second, third] = [] as unknown as [BareServer, BareServer, BareServer];
  let producer: Producer;
  let hasFailed = false;
  const onAll = <T>(action: (server: BareServer, id: number) => Promise<T>) =>
    Promise.all(network.servers.map((server, index) => action(server, index + 1)));

  beforeAll(async () => {
    network = new TestNetwork();
    await network.boot();
    [first, second, third] = network.servers as [BareServer, BareServer, BareServer];
  });
  beforeEach(({ skip, onTestFailed }) => {
    skip(hasFailed, "an earlier step failed");
    onTestFailed(async () => {
      hasFailed = true;
      const journals = await onAll((server) => server.run("journalctl --no-pager -n 40 -u zookeeper -u kafka"));
      for (const { stdout, stderr } of journals) console.error(stdout, stderr);
    });
  });
  afterAll(async () => {
    await producer?.kill();
    await network.remove();
  });

  test("step 1: the tarball unpacks to /opt/kafka", async () => {
    const path = await serverTarball();
    for (const file of [path, `${path}.sha256`]) await first.write(basename(file), readFileSync(file));
    await first.succeed(manual("sha256sum").replaceAll(/odradek-[\d.]+-linux-x64/g, basename(path, ".tgz")));
    expect((await first.run("command -v node || command -v java")).code).not.toBe(0);
    expect(await first.succeed("odradek --version")).toBe(`${basename(path).split("-")[1]}\n`);
  });

  test("every script runs through a symbolic link, without a node on the PATH", async () => {
    const scripts = (await first.succeed("mkdir links; ln -s /opt/kafka/bin/*.sh links; ls links")).match(/.+/g) ?? [];
    expect(scripts).toContain("kafka-topics.sh");
    for (const script of scripts) {
      const { code, stdout, stderr } = await first.run(`links/${script}`);
      expect([script, stdout + stderr]).toEqual([script, expect.stringMatching(/usage|option|to stop/i)]);
      expect(code).toBeLessThan(126);
    }
  });

  test("the unedited files run one broker, consumer groups included", async () => {
    await first.succeed(`
      cd /opt/kafka
      LOG_DIR=/tmp/out bin/zookeeper-server-start.sh -daemon config/zookeeper.properties
      LOG_DIR=/tmp/out bin/kafka-server-start.sh -daemon config/server.properties`);
    await waitForBrokers(network, first.address, 1);
    expect(await roundTrip(first, "alone")).toBe("hello\n");
    for (const server of SERVICES.toReversed()) {
      const stop = `/opt/kafka/bin/${server}-server-stop.sh`;
      await first.succeed(`${stop}; while SIGNAL=0 ${stop}; do sleep 0.1; done`);
    }
  });

  test("steps 2 to 6: the first server waits for the others", async () => {
    await first.write("/opt/kafka/config/zookeeper.properties", ZOOKEEPER_PROPERTIES);
    await first.succeed("cd /opt/kafka; cd zookeeper; echo 1 > myid");
    await first.write("/etc/systemd/system/zookeeper.service", ZOOKEEPER_UNIT);
    await first.succeed("systemctl daemon-reload; systemctl restart zookeeper");
    await first.write("/opt/kafka/config/server.properties", SERVER_PROPERTIES);
    await first.write("/etc/systemd/system/kafka.service", KAFKA_UNIT);
    await first.succeed("systemctl daemon-reload; systemctl restart kafka");
    await expect.poll(() => warningsOf(first), POLL).toContain(second.address);
    await expect.poll(() => warningsOf(first), POLL).toContain("Waiting for ZooKeeper");
    expect((await first.run("odradek status")).code).toBe(1);
    expect((await doctor(first)).findings).toContainEqual(expect.objectContaining({ code: "broker-waiting" }));
  });

  test("steps 7 and 8: its copies form a cluster with it, and nothing restarts", async () => {
    const copy = `ssh -F "$0" "$1" tar -C / -c opt/kafka etc/systemd/system/{zookeeper,kafka}.service |
      ssh -F "$0" "$2" tar -C / -x`;
    await onAll(async (server, id) => {
      if (server === first) return;
      await succeed(network.admin("bash", "-c", copy, network.sshConfig, first.address, server.address));
      await server.succeed(`
        cd /opt/kafka
        echo ${id} > zookeeper/myid
        sed -i -e 's/^broker.id=1/broker.id=${id}/' -e '/^listeners/s/${first.address}/${server.address}/' \\
          config/server.properties
        systemctl daemon-reload; systemctl restart zookeeper; systemctl restart kafka`);
    });
    await waitForHealth(network, []);
    for (const unit of SERVICES) expect(await unitState(first, unit)).toMatchObject({ NRestarts: "0" });
  });

  test("doctor reports the settings that the guide omits", async () => {
    const { code, findings } = await doctor(first);
    expect(code).toBe(1);
    const advice = JSON.stringify(findings);
    expect(advice).toContain("systemctl enable");
    for (const unneeded of ["replication-factor-one", "min-isr-one"]) expect(advice).not.toContain(unneeded);
    await expect.poll(async () => (await first.run("odradek status")).code, POLL).toBe(0);
  });

  test("with those settings, it accepts records", async () => {
    await onAll((server) => server.succeed("systemctl enable zookeeper kafka"));
    await second.succeed(`/opt/kafka/bin/kafka-topics.sh --bootstrap-server ${BOOTSTRAP} --create --topic orders \\
      --partitions ${PARTITIONS} --replication-factor 3 --config min.insync.replicas=2`);
    expect(await roundTrip(third, "greetings")).toBe("hello\n");
    await waitForHealth(network, TOPICS);
    producer = new Producer(network, "orders");
    await producer.progress();
  });

  test("a server is killed, and boots again", async () => {
    await second.kill();
    await waitForBrokers(network, first.address, 2);
    await producer.progress();
    await second.boot();
    await waitForHealth(network, TOPICS);
  });

  test("a server is cut off, and reconnected", async () => {
    await third.cutOff();
    await waitForBrokers(network, first.address, 2);
    await producer.progress();
    expect(JSON.stringify(await doctor(first))).toContain(third.address);
    await third.reconnect();
    await waitForHealth(network, TOPICS);
    expect(await warningsOf(third)).toContain("No quorum");
    expect(await warningsOf(third)).toContain("Lost the connection to ZooKeeper");
  });

  test("a server reboots", async () => {
    expect(await first.reboot()).toBeLessThan(STOP_MS_MAX);
    await producer.progress();
    await waitForHealth(network, TOPICS);
  });

  test("all servers stop at once, and start again", async () => {
    await onAll((server) => stopCleanly(server, STOP_ALL_MS_MAX));
    await onAll((server) => server.succeed("systemctl start zookeeper kafka"));
    await waitForHealth(network, TOPICS);
    await producer.progress();
  });

  test("the shipped units and the edited server.properties take over, one server at a time", async () => {
    for (const server of network.servers) {
      await stopCleanly(server);
      let edited = SHIPPED_PROPERTIES;
      for (const line of (await server.succeed("cat /opt/kafka/config/server.properties")).match(/.+/g) ?? [])
        edited = edited.replace(new RegExp(`^#?${line.split("=")[0]}=.*`, "m"), line);
      await server.write("/opt/kafka/config/server.properties", edited);
      await server.succeed(manual("useradd") + manual("systemd/kafka.service"));
      await waitForHealth(network, TOPICS);
    }
    expect(await roundTrip(second, "replicated")).toBe("hello\n");
    await waitForHealth(network, [...TOPICS, "replicated"]);
    await producer.progress();
  });

  test("no acknowledged record was lost", async () => {
    await producer.expectNothingLost();
  });

  test("the journals are readable, without stack traces or a line per partition", async () => {
    for (const server of network.servers) {
      const journal = await server.succeed("journalctl -q -o cat -u zookeeper -u kafka");
      expect(journal).not.toMatch(/^\{|^\s+at /m);
      expect(journal.match(/__consumer_offsets-\d+/g)?.length ?? 0).toBeLessThan(1000);
    }
  });

  test.each(SERVICES)("the shipped %s unit is valid, and confines its process", async (unit) => {
    const verified = await first.run(`systemd-analyze verify /opt/kafka/systemd/${unit}.service`);
    expect(verified).toEqual({ code: 0, stdout: "", stderr: "" });
    const { MainPID } = await unitState(first, unit);
    const proc = await first.succeed(`cd /proc/${MainPID}; stat -c "User: %U" .; cat status limits mounts`);
    expect(proc).toMatch(/^User: kafka$/m);
    expect(proc).toMatch(/^NoNewPrivs:\s+1$/m);
    expect(proc).toMatch(/^CapBnd:\s+0+$/m);
    expect(proc).toMatch(/^\S+ \/etc \S+ ro,/m);
    expect(Number(/^Max open files\s+(\d+)/m.exec(proc)?.[1])).toBeGreaterThan(10_000);
  });

  test("the shipped units restart after a crash, but not after a configuration error", async () => {
    await third.succeed("systemctl kill --signal KILL zookeeper");
    await expect
      .poll(() => unitState(third, "zookeeper"), POLL)
      .toMatchObject({ ActiveState: "active", NRestarts: "1" });
    await waitForHealth(network, TOPICS);

    await stopCleanly(third);
    await third.succeed(`
      echo num.partitions=many >> /opt/kafka/config/server.properties
      rm /opt/kafka/zookeeper/myid
      systemctl start zookeeper kafka`);
    for (const unit of SERVICES) {
      await expect
        .poll(() => unitState(third, unit), POLL)
        .toMatchObject({ ActiveState: "failed", ExecMainStatus: "78", NRestarts: "0" });
    }
    await expect.poll(() => third.succeed("journalctl -t kafka"), POLL).toContain("num.partitions=many");
    const byHand = await third.run("/opt/kafka/bin/kafka-server-start.sh /opt/kafka/config/server.properties");
    expect(byHand.code).toBe(1);
  });
});
