import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { CACHE } from "../support/harness/cache.ts";
import { eventually, run } from "../support/harness/processes.ts";
import { canHost, Host } from "./host.ts";

export const IMAGE = "odradek";

/** .ci/common puts them there. */
const DOCKER = resolve(CACHE, "docker/usr");
const COMPOSE = resolve(CACHE, "compose/bin/docker-compose");

/** The engine's state of a container, as far as the tests read it. */
interface State {
  readonly Status: string;
  readonly ExitCode: number;
  readonly Health?: { readonly Status: string };
}

/** Debian's Docker, with a storage and a host of its own. It never touches an engine that this machine runs. */
export class Engine extends Host {
  #isRunning = false;

  /** If not, it reports the tests as skipped. */
  static isAvailable(tests: string, programs: readonly string[] = []): Promise<boolean> {
    return canHost(tests, [join(DOCKER, "sbin/dockerd"), COMPOSE, "slirp4netns", ...programs]);
  }

  /** Call `close` even if this fails. */
  override async open(): Promise<void> {
    this.#configure();
    await super.open();
    const daemons = [
      this.daemon(["containerd", "--config", this.path("containerd.toml")]),
      this.daemon(["dockerd", "--config-file", this.path("daemon.json")]),
    ];
    await eventually("Docker responds", async () => {
      const ended = daemons.find(({ running }) => !running);
      if (ended !== undefined) throw new Error(`Docker did not start:\n${ended.output}`);
      return (await this.run(["docker", "version"])).code === 0;
    });
    this.#isRunning = true;
  }

  docker(...args: readonly string[]): Promise<string> {
    return this.succeed(["docker", ...args]);
  }

  async logs(container: string): Promise<string> {
    const { stdout, stderr } = await this.run(["docker", "logs", container]);
    return stdout + stderr;
  }

  inspect(container: string, template: string): Promise<string> {
    return this.docker("container", "inspect", "--format", template, container);
  }

  async state(container: string): Promise<State> {
    return JSON.parse(await this.inspect(container, "{{json .State}}")) as State;
  }

  /** The user ids of its Node.js processes. */
  async serverUsers(container: string): Promise<number[]> {
    const processes = (await this.docker("top", container, "-o", "pid,uid,exe")).split("\n");
    return processes.filter((line) => line.endsWith("/node")).map((line) => Number(line.trim().split(/\s+/)[1]));
  }

  /** Waits for the engine's own verdict. */
  async whenHealthy(container: string): Promise<void> {
    await eventually(
      `${container} is healthy`,
      async () => {
        const { Status, ExitCode, Health } = await this.state(container);
        if (Status === "exited") throw new Error(`${container} exited with ${ExitCode}`);
        if (Health?.Status === "healthy") return true;
        // Each look starts a process.
        return sleep(250, false);
      },
      // A broker that was killed waits for its old ZooKeeper session to expire.
      90_000,
    );
  }

  /** Waits until it exits. Throws unless that is with 0. */
  async whenSucceeded(container: string): Promise<void> {
    const code = await this.docker("wait", container);
    if (code !== "0") throw new Error(`${container} exited with ${code}`);
  }

  /** A service's container is named `test-SERVICE-1`. */
  compose(file: string, args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<string> {
    return this.succeed(["docker", "compose", "--project-name", "test", "--file", file, ...args], { env });
  }

  /** Waits until a service named `setup` has succeeded, and all others are healthy. */
  async up(file: string, env: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.compose(file, ["up", "--detach", "--no-build", "--pull", "never"], env);
    for (const name of (await this.containers()).filter((each) => each.startsWith("test-")))
      await (name === "test-setup-1" ? this.whenSucceeded(name) : this.whenHealthy(name));
  }

  /** With the engine's default: after 10 s it kills the process, whose exit code is then 137. */
  async stopCleanly(...containers: readonly string[]): Promise<void> {
    await Promise.all(containers.map((name) => this.docker("stop", "--time", "10", name)));
    for (const name of containers) await this.whenSucceeded(name);
  }

  /** Its output and state, for a failure's message. */
  async describe(container: string): Promise<string> {
    return `${await this.logs(container)}\n${JSON.stringify(await this.state(container))}`;
  }

  async containers(): Promise<string[]> {
    return (await this.docker("ps", "--all", "--format", "{{.Names}}")).split("\n").filter(Boolean).toSorted();
  }

  /** Removes all containers, networks and volumes. */
  async clear(): Promise<void> {
    const containers = await this.containers();
    if (containers.length > 0) await this.docker("rm", "--force", ...containers);
    await this.docker("network", "prune", "--force");
    await this.docker("volume", "prune", "--force");
  }

  override async close(): Promise<void> {
    const cgroup = this.#cgroup;
    try {
      if (this.#isRunning) await this.clear();
    } finally {
      await super.close();
      // No namespace holds the control groups. Version 1 has a tree for each controller.
      await run("bash", ["-c", 'find /sys/fs/cgroup/{,*/}"$0" -depth -type d -delete', cgroup]);
    }
  }

  get #cgroup(): string {
    return basename(this.path(""));
  }

  #configure(): void {
    const socket = `unix://${this.path("docker.sock")}`;
    Object.assign(this.env, {
      PATH: [join(DOCKER, "sbin"), join(DOCKER, "bin"), process.env["PATH"]].join(":"),
      DOCKER_HOST: socket,
      DOCKER_CONFIG: this.path("client"),
      DOCKER_BUILDKIT: "1",
    });
    mkdirSync(this.path("client/cli-plugins"), { recursive: true });
    symlinkSync(COMPOSE, this.path("client/cli-plugins/docker-compose"));
    const daemon = {
      hosts: [socket],
      containerd: "/run/containerd/containerd.sock",
      "data-root": this.path("docker"),
      "deprecated-key-path": this.path("key.json"),
      "exec-opts": ["native.cgroupdriver=cgroupfs"],
      "cgroup-parent": `/${this.#cgroup}`,
      "default-ulimits": { nofile: { Name: "nofile", Soft: 16_384, Hard: 16_384 } },
    };
    writeFileSync(this.path("daemon.json"), JSON.stringify(daemon));
    // The second plugin would create /opt/containerd.
    const disabled = JSON.stringify(["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]);
    writeFileSync(
      this.path("containerd.toml"),
      `version = 2\nroot = "${this.path("containerd")}"\ndisabled_plugins = ${disabled}\n`,
    );
  }
}
