import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect } from "vitest";
import { parse, stringify } from "yaml";
import { packageRoot } from "../support/harness/package-root.ts";
import { cachedRuntime, DOWNLOADS_ENV } from "../support/deploy/pinned-runtime.ts";
import { run, ServerProcess, temporaryDirectory, type Finished } from "../support/harness/processes.ts";
import type { BareServer } from "./bare-server.ts";
import { GroupConsumer, PARTITIONS, Producer, waitForHealth } from "./clients.ts";
import { KAFKA_UNIT, SERVER_PROPERTIES, ZOOKEEPER_PROPERTIES, ZOOKEEPER_UNIT } from "./guide-files.ts";
import { succeed } from "./shell.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

/** Only a hang should reach this: one command may roll six JVMs several times, all on two slow cores. */
export const COMMAND_MS_MAX = 600_000;
/** Passes every preflight check, but makes Odradek's broker exit at startup. */
export const FATAL_ENVIRONMENT = { kafka: { NODE_OPTIONS: "--no-such-option" } };

/** Servers, an operator's directory with its cluster.yaml, and clients that keep running throughout. */
export class Deployment {
  readonly network = new TestNetwork();
  readonly #directory = temporaryDirectory();
  readonly path = this.#directory.path;
  /** The checkout's, unless a test installs the package. */
  program = join(packageRoot, "bin/odradek");
  env: Readonly<Record<string, string>> = DOWNLOADS_ENV;
  #clients: { readonly producer: Producer; readonly consumer: GroupConsumer } | undefined;

  /**
   * Shares one deployment between the tests of a `describe`. They run in order, and are skipped after a
   * failure.
   */
  static forSuite(addresses: readonly string[]): () => Deployment {
    let deployment: Deployment;
    let hasFailed = false;
    beforeAll(async () => {
      deployment = new Deployment();
      // The operator's network has no registry.
      await Promise.all([cachedRuntime(), deployment.network.boot(addresses)]);
    });
    beforeEach(({ skip, onTestFailed }) => {
      skip(hasFailed, "an earlier step failed");
      onTestFailed(async () => {
        hasFailed = true;
        const read = (server: BareServer) =>
          server.run(
            "journalctl --no-pager -n 40 -u zookeeper -u kafka -u kafka-2 -u odradek-registry; journalctl -n 40 -u 'odradek-*'",
          );
        for (const { stdout, stderr } of await Promise.all(deployment.network.servers.map(read)))
          console.error(stdout, stderr);
      });
    });
    afterAll(async () => {
      await deployment.stopClients();
      await deployment.network.remove();
      deployment.#directory.remove();
    });
    return () => deployment;
  }

  /** The server with this number, starting at 1 in the order of the addresses. */
  server(number: number): BareServer {
    return this.network.servers[number - 1] as BareServer;
  }

  odradek(...args: readonly string[]): Promise<Finished> {
    const [program, ...rest] = this.network.admin(process.execPath, this.program, ...args);
    return run(program, rest, { cwd: this.path, env: this.env, timeoutMs: COMMAND_MS_MAX });
  }

  /** Runs a script on the operator's machine, and returns its output. It throws at the first command that fails. */
  shell(script: string): Promise<string> {
    const env = { ...this.env, PATH: `${dirname(this.program)}:${process.env["PATH"]}` };
    return succeed(this.network.admin("bash", "-eo", "pipefail", "-c", script), {
      cwd: this.path,
      env,
      timeoutMs: COMMAND_MS_MAX,
    });
  }

  start(...args: readonly string[]): ServerProcess {
    const [program, ...rest] = this.network.admin(process.execPath, this.program, ...args);
    return new ServerProcess(program, rest, { cwd: this.path, env: this.env });
  }

  async succeed(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.odradek(...args);
    if (code !== 0) throw new Error(`odradek ${args.join(" ")} exited with ${code}:\n${stdout}${stderr}`);
    if (process.env["ODRADEK_TEST_VERBOSE"] !== undefined) console.log(`odradek ${args.join(" ")}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Starts a cluster with the guide's files. `install` puts the programs in /opt/kafka. */
  async setUpByHand(
    install: (server: BareServer) => Promise<unknown>,
    settingsOf: (address: string) => Readonly<Record<string, unknown>> = () => ({}),
  ): Promise<void> {
    await Promise.all(
      this.network.servers.map(async (server, index) => {
        await install(server);
        const own = SERVER_PROPERTIES.replace("id=1", `id=${index + 1}`).replace(ADDRESSES[0], server.address);
        const more = Object.entries(settingsOf(server.address)).map(([key, value]) => `${key}=${String(value)}\n`);
        await server.write("/opt/kafka/config/server.properties", own + more.join(""));
        await server.write("/opt/kafka/config/zookeeper.properties", ZOOKEEPER_PROPERTIES);
        await server.write("/etc/systemd/system/zookeeper.service", ZOOKEEPER_UNIT);
        await server.write("/etc/systemd/system/kafka.service", KAFKA_UNIT);
        await server.succeed(`echo ${index + 1} >/opt/kafka/zookeeper/myid; systemctl start zookeeper kafka`);
      }),
    );
    await waitForHealth(this.network, []);
  }

  /** The options with which `init` logs in. */
  get login(): string[] {
    const { sshKey, knownHosts } = this.network;
    const options = [`UserKnownHostsFile=${knownHosts}`, "KexAlgorithms=curve25519-sha256", "IdentitiesOnly=yes"];
    return ["--ssh-user", "root", "--ssh-key", sshKey, ...options.flatMap((one) => ["--ssh-option", one])];
  }

  /** Writes an open cluster, unless `more` asks for a secure or an adopted one. */
  async init(...more: readonly string[]): Promise<void> {
    const access = more.includes("--secure") || more.includes("--adopt") ? [] : ["--open"];
    await this.succeed("init", "--hosts", ADDRESSES.join(), ...this.login, ...access, ...more);
  }

  /** Changes cluster.yaml, and returns a function that changes it back. */
  edit(change: (content: ReturnType<typeof parse>) => unknown, name = "cluster.yaml"): () => void {
    const file = join(this.path, name);
    const before = readFileSync(file, "utf8");
    const content = parse(before);
    content.settings ??= {};
    change(content);
    writeFileSync(file, stringify(content, { nullStr: "" }));
    return () => writeFileSync(file, before);
  }

  /** Returns the JSON result. */
  async deploy(): Promise<ReturnType<typeof JSON.parse>> {
    return JSON.parse(await this.succeed("deploy", "--yes", "--json"));
  }

  async expectNoChange(): Promise<void> {
    expect(await this.deploy()).toMatchObject({ ok: true, changed: false, steps: [] });
  }

  async status(): Promise<ReturnType<typeof JSON.parse>> {
    return JSON.parse(await this.succeed("status", "-f", "cluster.yaml", "--json"));
  }

  /** Changes with every start of the unit. */
  invocations(unit: string): Promise<string[]> {
    return Promise.all(this.network.servers.map((server) => server.succeed(`systemctl show -p InvocationID ${unit}`)));
  }

  /** On a topic with a replica on each of the first servers. */
  async startClients(replicas = 3, brokers = this.network.servers.map(({ address }) => address)): Promise<void> {
    const bootstrap = (replicas < 3 ? brokers.slice(0, replicas) : brokers).map((address) => `${address}:9092`).join();
    const topic = ["orders", "--partitions", String(PARTITIONS), "--replication-factor", String(replicas)];
    await this.succeed("topics", "create", ...topic, "--bootstrap", bootstrap);
    this.#clients = {
      producer: new Producer(this.network, "orders", bootstrap),
      consumer: new GroupConsumer(this.network, "orders", bootstrap),
    };
    await this.expectClientProgress();
  }

  async expectClientProgress(): Promise<void> {
    if (this.#clients === undefined) throw new Error("no clients have been started");
    await this.#clients.producer.progress();
    await this.#clients.consumer.catchUp(this.#clients.producer);
  }

  /** An Apache broker reports no topics until a controller has reached it, and kcat exits if it hears that. */
  async restartConsumer(): Promise<void> {
    if (this.#clients === undefined) throw new Error("no clients have been started");
    this.#clients = { ...this.#clients, consumer: await this.#clients.consumer.handOver(this.network, "orders") };
  }

  async expectNothingLost(): Promise<void> {
    if (this.#clients === undefined) throw new Error("no clients have been started");
    await this.#clients.producer.expectNothingLost();
    await this.#clients.consumer.catchUp(this.#clients.producer);
  }

  async stopClients(): Promise<void> {
    await Promise.all([this.#clients?.producer.kill(), this.#clients?.consumer.kill()]);
  }
}
