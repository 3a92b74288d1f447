import {
  chmodSync,
  lchownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { describe, expect, onTestFinished, test } from "vitest";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { install, onServer, site } from "./kubernetes.ts";

const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the image's entry point: ${noNetwork}`);

/** Containers without an engine: the image's commands on the first three servers. The fourth is a DNS that never responds. */
async function containers() {
  const { network, directory, started } = await site(4);
  const bin = install(join(directory, "installed"));
  const [nsenter, namespace] = network.on(4);
  started.push(new ServerProcess(nsenter, [namespace, process.execPath, "-e", 'dgram.createSocket("udp4").bind(53)']));
  writeFileSync(join(directory, "resolv.conf"), `nameserver ${network.addresses[3]}\n`);
  writeFileSync(join(directory, "with-dns.conf"), "hosts: files dns\n");
  const withDns = `mount --bind "$0/resolv.conf" /etc/resolv.conf; mount --bind "$0/with-dns.conf" /etc/nsswitch.conf; exec "$@"`;
  const publish = (servers: Readonly<Record<string, number>>): void => {
    const lines = Object.entries(servers).map(([name, server]) => `${network.addresses[server - 1]} ${name}\n`);
    writeFileSync(join(directory, "hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
  };
  publish({});
  const start = (name: string, server: number, variables: Readonly<Record<string, string>>) => {
    const runDirectory = join(directory, `${name}.run`);
    const env = { ...variables, ODRADEK_DATA_DIR: join(directory, name), ODRADEK_RUN_DIR: runDirectory };
    // bash, because sh would drop some of the variables before the entry point sees them.
    const command = [
      "bash",
      "-ec",
      withDns,
      directory,
      join(bin, "odradek-entrypoint"),
      join(bin, "odradek-container"),
    ];
    const settings = Object.entries(env).map((pair) => pair.join("="));
    const [program = "", ...args] = onServer({ network, directory }, server, name, ["env", ...settings, ...command]);
    const node = new ServerProcess(program, args);
    started.push(node);
    const reports = (text: string): Promise<unknown> =>
      eventually(
        `${name} reports ${text}`,
        async () => {
          if (!node.running) throw new Error(node.output);
          return (await run(join(bin, "odradek-health"), [], { env })).stdout.startsWith(text);
        },
        // After a kill, old ZooKeeper sessions must expire first.
        60_000,
      );
    /** As `docker exec` does, with the image's variable. */
    const exec = (...words: readonly string[]) => {
      const [first = "", ...rest] = onServer({ network, directory }, server, name, words);
      return run(first, rest, { env: { ODRADEK_REDIRECTS: join(runDirectory, "config/redirects") } });
    };
    return { node, reports, exec, config: () => readFileSync(join(runDirectory, "config/server.properties"), "utf8") };
  };
  return { publish, start };
}

describe.runIf(noNetwork === undefined)("the image's entry point", () => {
  test("a node that lists several voters starts with a warning once its volume holds its own cluster", async () => {
    const { publish, start } = await containers();
    publish({ a: 1 });
    const voters = { KAFKA_CONTROLLER_QUORUM_VOTERS: "1@a:9093,2@b:9093,3@c:9093" };
    await expect(start("a", 1, voters).reports("ready")).rejects.toThrow("would be a cluster of its own");
    const alone = start("a", 1, {});
    await alone.reports("ready");
    await alone.node.stop();
    const { node, reports } = start("a", 1, voters);
    await reports("ready");
    expect(node.output).toMatch(/WARN.*holds a cluster of its own/);
  });

  test("a cluster returns with swapped addresses, and stops before an engine would kill it", async () => {
    const { publish, start } = await containers();
    const up = async (servers: Record<string, number>) => {
      publish(servers);
      const all = Object.entries(servers).map(([name, server]) => start(name, server, { ODRADEK_SERVERS: "a,b,c" }));
      await Promise.all(all.map(({ reports }) => reports("ready")));
      return all.map(({ node }) => node);
    };
    await Promise.all((await up({ a: 1, b: 2, c: 3 })).map((node) => node.stop("SIGKILL")));
    const servers: Record<string, number> = { a: 2, b: 3, c: 1 };
    const nodes = await up(servers);
    expect(nodes.map(({ output }) => output).join("")).toContain("has already registered");

    // The last node finds neither a quorum nor the others' names.
    for (const [at, name] of ["a", "b", "c"].entries()) {
      const kill = setTimeout(() => nodes[at]!.child.kill("SIGKILL"), 10_000);
      expect(await nodes[at]!.stop()).toBe(0);
      clearTimeout(kill);
      delete servers[name];
      publish(servers);
    }
  });

  test("a single node needs nothing from its advertised address, and keeps variables with hyphens and dots", async () => {
    const { start } = await containers();
    const { reports, config, exec } = start("kafka", 1, {
      ODRADEK_REGISTRY: "true",
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://only-outside.test:19092",
      KAFKA_LISTENERS: "PLAINTEXT://:9092",
      KAFKA_CREATE_TOPICS: "orders",
      "KAFKA_NUM.PARTITIONS": "7",
      "KAFKA_BROKER-RACK": "r1",
    });
    await reports("ready");
    expect(config()).toContain("num.partitions=7");
    expect(config()).toContain("broker.rack=r1");
    const offsets = await exec(join(packageRoot, "bin/kafka-get-offsets.sh"), "--bootstrap-server", "localhost:9092");
    expect(offsets.stdout).toContain("orders:6:0");
    const post = `fetch("http://localhost:8081/subjects/a/versions", {
      method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ schema: '"string"' }),
    }).then((response) => response.text()).then(console.log)`;
    expect(JSON.parse((await exec(process.execPath, "-e", post)).stdout)).toMatchObject({ id: 1 });
  });

  test("a node for KRaft mode has its start lines at any log level, and passes its health checks", async () => {
    const { start } = await containers();
    const { node, reports, exec } = start("kafka", 1, {
      KAFKA_NODE_ID: "4",
      KAFKA_PROCESS_ROLES: "broker,controller",
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_LISTENERS: "PLAINTEXT://:9092,CONTROLLER://:9093",
      KAFKA_LOG4J_ROOT_LOGLEVEL: "WARN",
    });
    await reports("ready");
    expect(node.output).toMatch(/Transitioning from RECOVERY to RUNNING.*Kafka Server started/);
    expect((await exec("nc", "-z", "localhost", "9093")).code).toBe(0);
    const tool = (name: string, words: string) =>
      exec(join(packageRoot, "bin/kafka-run-class.sh"), `org.apache.kafka.tools.${name}`, ...words.split(" "));
    const quorum = async (option: string) => tool("MetadataQuorumCommand", `${option} describe --status`);
    expect((await tool("ClusterTool", "cluster-id -b :9092")).stdout).toMatch(/^Cluster ID: [\w-]{22}\n$/);
    expect((await tool("ClusterTool", "unregister -b :9092")).stderr).toContain("need KRaft mode");
    expect((await quorum("--bootstrap-server :9092")).stdout).toMatch(/^LeaderId: +4$/m);
    expect((await quorum("--bootstrap-controller localhost:9093")).stdout).toMatch(/^Mode: +standalone$/m);
    await node.stop();
    expect((await quorum("--bootstrap-controller localhost:9093")).code).toBe(1);
  });

  test("a broker waits for enough brokers for groups, but not for those that wait until it is healthy", async () => {
    const { publish, start } = await containers();
    publish({ a: 1, b: 2 });
    const variables = { ODRADEK_SERVERS: "a", KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "2" };
    const { node, reports } = start("a", 1, variables);
    await reports("not ready: groups need 2 brokers, and the cluster has 1");
    await reports("ready");
    await eventually("it warns", () => node.output.includes("groups cannot work yet"));
    const second = start("b", 2, { ...variables, ODRADEK_NODE_ID: "2" });
    await second.reports("ready");
    expect(second.node.output).not.toContain("groups cannot work yet");
  });
});

describe.runIf(process.getuid?.() === 0 && process.platform === "linux")("the script of the privileged step", () => {
  /** Creates the files, of these owners and modes, and claims the directories. An entry without a kind is a broker's. */
  async function claim(
    files: Readonly<Record<string, number | readonly [number, number]>>,
    ...directories: readonly string[]
  ) {
    const root = temporaryDirectory();
    onTestFinished(() => root.remove());
    const path = (name: string) => join(root.path, name);
    chmodSync(root.path, 0o755);
    for (const [name, given] of Object.entries(files)) {
      const [owner, mode] = typeof given === "number" ? [given] : given;
      mkdirSync(name.endsWith("/") ? path(name) : dirname(path(name)), { recursive: true });
      if (name.endsWith("link")) symlinkSync(path("outside"), path(name));
      else if (!name.endsWith("/")) writeFileSync(path(name), name);
      lchownSync(path(name), owner, owner);
      if (mode !== undefined) chmodSync(path(name), mode);
    }
    const script = [join(packageRoot, "container/root-step/root-step.sh"), path("record"), "user"];
    const entry = (name: string) => (name.includes(":") ? name : `broker:${name}`).replace(":", `:${root.path}/`);
    const step = (action: string, ...names: readonly string[]) =>
      run("bash", ["-p", ...script, action, ...names.map(entry)]);
    await step("name", ...directories);
    const { stdout } = await step("claim", ...directories);
    return {
      script,
      step,
      path,
      user: Number(stdout),
      owners: (...names: readonly string[]) => names.map((name) => lstatSync(path(name)).uid),
    };
  }

  test("gives root's data to user 1000, and nothing else in its folders", async () => {
    const own = ["broker/meta.properties", "broker/t-0/0.log", "member/version-2/log.1", "member/myid"];
    const other = ["outside", "member/notes", "member/meta.properties", "member/photos-2024/a", "broker/private/a"];
    const files = Object.fromEntries([...own, ...other, "broker/t-0/link"].map((name) => [name, 0]));
    const { user, owners } = await claim(files, "broker", "member:member", "new/below");
    expect(new Set([user, ...owners(...own, "broker", "member", "new/below")])).toEqual(new Set([1000]));
    expect(owners(...other)).toEqual([0, 0, 0, 0, 0]);
  });

  test("keeps the owner of a folder, and gives it what root has left there", async () => {
    const { user, owners } = await claim({ "data/meta.properties": 1001, "data/t-0/0.log": 0 }, "data");
    expect([user, ...owners("data/t-0/0.log")]).toEqual([1001, 1001]);
    expect((await claim({ "empty/": 501 }, "empty/kafka")).user).toBe(501);
  });

  test.each([
    [0o750, [0, 0o755]],
    [0o700, [1234, 0o777]],
    [0o700, [0, 0o777]],
  ] as const)("runs as the owner of a closed folder above the data (%#)", async (mode, data) => {
    const { user, owners } = await claim({ "project/": [1234, mode], "project/data/": data }, "project/data/kafka");
    expect([user, ...owners("project", "project/data/kafka")]).toEqual([1234, 1234, 1234]);
    expect(owners("project/data")).toEqual([data[0]]);
  });

  test.each(["a 1", "a\t1", "a\n1", "a\\040"])("leaves a mount at %j in the data alone", async (name) => {
    const own = ["data/meta.properties", "data/t-0/0.log"];
    const files = Object.fromEntries([...own, `data/t-0/${name}/`, "outside/secret"].map((each) => [each, 0]));
    const { step, path, owners, script } = await claim(files);
    await step("name", "data");
    const mount = ['mount --bind "$0" "$1"; exec bash -p "${@:2}"', path("outside"), path(`data/t-0/${name}`)];
    await run("unshare", ["--mount", "bash", "-ec", ...mount, ...script, "claim", `broker:${path("data")}`]);
    expect(owners(...own, "outside", "outside/secret")).toEqual([1000, 1000, 0, 0]);
  });

  test("takes nothing from another user", async () => {
    const files = { "a/meta.properties": 1001, "a/t-0/0.log": 1002, "b/": [1003, 0o700], "b/c/": 1004 } as const;
    const { user, owners } = await claim(files, "a", "b/c");
    expect([user, ...owners("a/t-0/0.log", "b", "b/c")]).toEqual([1001, 1002, 1003, 1004]);
  });

  test("takes a closed folder of root only if it holds nothing but the data", async () => {
    const files = { "volume/": [0, 0o700], "volume/lost+found/": 0, "home/": [0, 0o700], "home/notes": 0 } as const;
    const { owners } = await claim(files, "volume/kafka", "volume/zookeeper", "home/kafka");
    expect(owners("volume", "volume/zookeeper", "volume/lost+found", "home")).toEqual([1000, 1000, 0, 0]);
  });

  test("follows only the links of root, as does the copying of secrets", async () => {
    const files = { "outside/": 0, "outside/myid": 0, "volume/": 1000, "volume/link": 1000, "own/link": 0 };
    const foreign = await claim(files, "member:volume/link", "volume/link/below", "member:volume/link/../outside");
    expect(foreign.owners("outside", "outside/myid")).toEqual([0, 0]);
    expect(() => foreign.owners("outside/below")).toThrow("ENOENT");
    await foreign.step("name", "file:volume/link/myid", "file:own/link/myid");
    expect(await foreign.step("read", "file:volume/link/myid")).toMatchObject({ code: 1, stdout: "" });
    expect(await foreign.step("read", "file:own/link/myid")).toMatchObject({ code: 0, stdout: "outside/myid" });
    expect((await claim(files, "member:own/link")).owners("outside", "outside/myid")).toEqual([1000, 1000]);
  });

  test("neither gives away nor reads a file through a hard link that a server can have made", async () => {
    const { step, path, owners } = await claim({ outside: [0, 0o660], "data/version-2/": 1000 }, "member:data");
    linkSync(path("outside"), path("data/odradek-voters"));
    await step("claim", "member:data");
    expect(owners("outside")).toEqual([0]);
    expect(await step("read", "file:data/odradek-voters")).toMatchObject({ code: 1, stdout: "" });

    chmodSync(path("outside"), 0o600);
    await step("claim", "member:data");
    const onlyRootCanLink = readFileSync("/proc/sys/fs/protected_hardlinks", "utf8") === "1\n";
    expect(owners("outside")).toEqual([onlyRootCanLink ? 1000 : 0]);
  });

  test("stays with user 1000 if group 0 can write all of the data", async () => {
    const files = { "data/": [1234, 0o775], "data/meta.properties": [1234, 0o664] } as const;
    const { step, path } = await claim(files, "data");
    for (const name of Object.keys(files)) lchownSync(path(name), 1234, 0);
    expect(await step("claim", "data")).toMatchObject({ stdout: "1000\n" });
    mkdirSync(path("data/t-0"), 0o755);
    lchownSync(path("data/t-0"), 1234, 0);
    expect(await step("claim", "data")).toMatchObject({ stdout: "1234\n" });
  });

  test("acts only on the paths that were named before its record was closed", async () => {
    const { step, owners } = await claim({ "early/": 0, "late/": 0, secret: 0 });
    await step("name", "early");
    await step("close");
    expect(await step("name", "late", "file:secret")).toMatchObject({ code: 1 });
    await step("claim", "early", "late", "early/../late");
    expect(owners("early", "late")).toEqual([1000, 0]);
    expect(await step("read", "file:secret")).toMatchObject({ code: 1, stdout: "" });
  });
});
