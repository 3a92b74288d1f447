import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { expect } from "vitest";
import { run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

export interface Server {
  /** That of its member and of its broker. */
  readonly id: number;
  readonly host: string;
}

type Role = "zookeeper" | "kafka";

/**
 * Servers that were set up by hand, each with a directory that is named after its address. All run in one network
 * namespace, which has these addresses.
 */
export class AddressedCluster {
  readonly #directory = temporaryDirectory();
  readonly #namespace: ServerProcess;
  readonly #processes = new Map<string, ServerProcess>();
  readonly #release: string;
  readonly path = this.#directory.path;

  /** `release` is the built checkout whose programs run. */
  constructor(release: string, servers: readonly Server[]) {
    const addresses = servers.map(({ host }) => `ip address add ${host}/32 dev lo`);
    const script = ["ip link set lo up", ...addresses, "echo ready", "exec sleep 1000"].join("; ");
    this.#namespace = new ServerProcess("unshare", ["-rn", "sh", "-ec", script]);
    this.#release = release;
  }

  #inside(...command: string[]): [string, string[]] {
    const flags = ["--user", "--net", "--preserve-credentials"];
    return ["nsenter", ["--target", String(this.#namespace.child.pid), ...flags, ...command]];
  }

  async #start(role: Role, { host }: Server, config: readonly string[]): Promise<ServerProcess> {
    await expect.poll(() => this.#namespace.output, { timeout: 30_000 }).toBe("ready\n");
    const file = join(this.path, `${role}-${host}.properties`);
    writeFileSync(file, config.join("\n"));
    const script = join(this.#release, `bin/${role}-server-start.sh`);
    const server = new ServerProcess(...this.#inside(script, file), { env: { LOG_DIR: join(this.path, "logs") } });
    this.#processes.set(`${role} ${host}`, server);
    return server;
  }

  startMember(server: Server, ensemble: readonly Server[]): Promise<ServerProcess> {
    const data = join(this.path, server.host, "zookeeper");
    mkdirSync(data, { recursive: true });
    writeFileSync(join(data, "myid"), `${server.id}\n`);
    return this.#start("zookeeper", server, [
      `dataDir=${data}`,
      "clientPort=2181",
      `clientPortAddress=${server.host}`,
      "tickTime=2000",
      "initLimit=10",
      "syncLimit=5",
      "admin.enableServer=false",
      ...ensemble.map(({ id, host }) => `server.${id}=${host}:2888:3888`),
    ]);
  }

  startBroker(server: Server, ensemble: readonly Server[], settings: readonly string[] = []): Promise<ServerProcess> {
    return this.#start("kafka", server, [
      `broker.id=${server.id}`,
      `listeners=PLAINTEXT://${server.host}:9092`,
      `log.dirs=${join(this.path, server.host, "kafka")}`,
      `zookeeper.connect=${ensemble.map(({ host }) => `${host}:2181`).join()}`,
      // Nothing expires, so that a fixture opens in any year.
      "log.retention.ms=-1",
      ...settings,
    ]);
  }

  async stop(role: Role, { host }: Server): Promise<void> {
    await this.#processes.get(`${role} ${host}`)?.stop();
  }

  /** Returns the standard output. Throws if the command fails. */
  async odradek(line: string, input = ""): Promise<string> {
    const command = this.#inside(process.execPath, join(this.#release, "bin/odradek"), ...line.split(" "));
    const { code, stdout, stderr } = await run(...command, { cwd: this.path, input, timeoutMs: 60_000 });
    if (code !== 0) throw new Error(`odradek ${line} exited with ${code}:\n${stdout}${stderr}`);
    return stdout;
  }

  async remove(): Promise<void> {
    await Promise.all([...this.#processes.values(), this.#namespace].map((each) => each.stop("SIGKILL")));
    this.#directory.remove();
  }
}
