import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import process from "node:process";
import { must } from "../../src/lib/assert.ts";
import { writeTarball } from "../../src/deploy/tarball.ts";
import { rootFilesystem } from "../servers/root-filesystem.ts";
import { succeed } from "../servers/shell.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { cachedRuntime } from "../support/deploy/pinned-runtime.ts";
import { eventually, run, temporaryDirectory, type Finished } from "../support/harness/processes.ts";

export const IMAGE = "odradek";
const PROGRAMS = ["buildah", "podman", "podman-compose", "runc", "iptables", "dnsmasq", "debootstrap", "kcat"];
/** What debian:bookworm-slim leaves out too. */
const NOT_IN_BASE = [
  "usr/share/doc/*",
  "usr/share/info/*",
  "usr/share/locale/*",
  "usr/share/man/*",
  "var/lib/apt/lists/*",
  "var/cache/apt/*",
];

/** Becomes the first process of the namespaces, so that everything in them ends with its standard input. */
const NAMESPACE_INIT = `
set -e
ip link set lo up
mkdir -p /var/lib/cni
mount -t tmpfs tmpfs /var/lib/cni
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
mount --bind "$0" /etc/resolv.conf
echo ready
read -r _`;

/**
 * Podman with a storage of its own, in network, mount and process namespaces of its own. Those are "the host" of the
 * tests: **published ports exist only for commands that go through `onHost`.**
 */
export class Engine {
  readonly #directory = temporaryDirectory();
  readonly #env = {
    CONTAINERS_STORAGE_CONF: this.path("storage.conf"),
    CONTAINERS_CONF: this.path("containers.conf"),
    CONTAINERS_REGISTRIES_CONF: this.path("registries.conf"),
  };
  #namespaces: ChildProcess | undefined;

  /** Returns what this machine is missing, if anything. */
  static async missingRequirement(): Promise<string | undefined> {
    if (process.platform !== "linux" || process.getuid?.() !== 0) return "root on Linux";
    for (const program of PROGRAMS)
      if ((await run("sh", ["-c", 'command -v "$0"', program])).code !== 0) return `${program} (see .ci/full)`;
    return undefined;
  }

  path(name: string): string {
    return join(this.#directory.path, name);
  }

  /** Builds the images, and opens the namespaces. Call `remove` even if this fails. */
  async start(): Promise<void> {
    this.#configure();
    await this.#build();
    const flags = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"];
    const child = spawn("unshare", [...flags, "bash", "-c", NAMESPACE_INIT, this.path("resolv.conf")], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#namespaces = child;
    await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
    if (child.exitCode !== null) throw new Error("the namespaces could not be created");
  }

  onHost(command: readonly string[], options: Parameters<typeof run>[2] = {}): Promise<Finished> {
    const namespaces = `/proc/${must(this.#namespaces?.pid, "the namespaces")}/ns`;
    const flags = [`--net=${namespaces}/net`, `--mount=${namespaces}/mnt`, `--pid=${namespaces}/pid_for_children`];
    return run("nsenter", [...flags, ...command], {
      timeoutMs: 90_000,
      ...options,
      env: { ...this.#env, ...options.env },
    });
  }

  /** Returns the standard output. Throws if the command fails. */
  async succeed(command: readonly string[], options: Parameters<typeof run>[2] = {}): Promise<string> {
    const { code, stdout, stderr } = await this.onHost(command, options);
    if (code !== 0) throw new Error(`${command.join(" ")} exited with ${code}:\n${stdout}${stderr}`);
    return stdout.trim();
  }

  podman(...args: readonly string[]): Promise<string> {
    return this.succeed(["podman", ...args]);
  }

  /** A service's container is named `test_SERVICE_1`, and the network `test_default`. */
  async composeUp(file: string, env: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.succeed(["podman-compose", "-p", "test", "-f", file, "up", "-d", "--no-build"], { env });
  }

  async logs(container: string): Promise<string> {
    const { stdout, stderr } = await this.onHost(["podman", "logs", container]);
    return stdout + stderr;
  }

  inspect(container: string, template: string): Promise<string> {
    return this.podman("container", "inspect", "--format", template, container);
  }

  /** Runs the container's health check until it passes. Podman would need systemd to do that by itself. */
  async whenHealthy(container: string): Promise<void> {
    try {
      await eventually(
        `${container} is healthy`,
        async () => {
          const { code, stderr } = await this.onHost(["podman", "healthcheck", "run", container]);
          if (code !== 0 && code !== 1) throw new Error(stderr);
          return code === 0;
        },
        // A broker that was killed waits for its old ZooKeeper session to expire.
        60_000,
      );
    } catch (error) {
      const checks = await this.inspect(container, "{{json .State}}").catch(() => "");
      throw new Error(`${container} is not healthy:\n${await this.logs(container)}\n${checks}`, { cause: error });
    }
  }

  /** The size of the image's layers as a registry would store them. */
  async compressedBytes(): Promise<number> {
    await succeed(["buildah", "push", "--quiet", IMAGE, `oci:${this.path("pushed")}`], { env: this.#env });
    const blobs = this.path("pushed/blobs/sha256");
    return readdirSync(blobs).reduce((sum, name) => sum + statSync(join(blobs, name)).size, 0);
  }

  async removeContainers(): Promise<void> {
    await this.podman("rm", "--all", "--force", "--depend", "--time", "0");
    await this.podman("pod", "rm", "--all", "--force");
    await this.podman("volume", "rm", "--all", "--force");
  }

  async remove(): Promise<void> {
    const child = this.#namespaces;
    if (child?.exitCode === null) {
      try {
        await this.removeContainers();
      } finally {
        child.stdin?.end();
        await once(child, "exit");
      }
    }
    this.#directory.remove();
  }

  #configure(): void {
    const files = {
      "storage.conf": `[storage]\ndriver = "overlay"\ngraphroot = "${this.path("storage")}"\nrunroot = "${this.path("run")}"\n`,
      "containers.conf": [
        '[containers]\ndefault_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]\nlog_driver = "k8s-file"',
        '[engine]\nruntime = "runc"\ncgroup_manager = "cgroupfs"\nevents_logger = "none"',
        `[network]\nnetwork_backend = "cni"\nnetwork_config_dir = "${this.path("networks")}"\n`,
      ].join("\n"),
      "registries.conf": "",
      // Names that are not a container's are unknown, and no query leaves the namespace.
      "resolv.conf": "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n",
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(this.path(name), text);
  }

  /** No image registry is needed: the base comes from debootstrap. */
  async #build(): Promise<void> {
    const buildah = async (...args: readonly string[]): Promise<string> =>
      (await succeed(["unshare", "--mount", "buildah", ...args], { env: this.#env, timeoutMs: 400_000 })).trim();
    const excluded = NOT_IN_BASE.map((pattern) => `--exclude=./${pattern}`);
    await succeed(["tar", "-C", await rootFilesystem([]), ...excluded, "-cf", this.path("base.tar"), "."]);
    const base = await buildah("from", "scratch");
    await buildah("add", base, this.path("base.tar"), "/");
    await buildah("config", "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", base);
    await buildah("commit", "--rm", base, "base");

    const context = this.path("context");
    mkdirSync(context);
    for (const name of ["Containerfile", ".dockerignore", "container"])
      cpSync(join(packageRoot, name), join(context, name), { recursive: true });
    const runtime = await cachedRuntime();
    const tarball = await writeTarball({ packageRoot, runtime, directory: join(context, "release") });
    const values = ["BASE=localhost/base", "BUILDER=localhost/base", `TARBALL=${relative(context, tarball.path)}`];
    const build = ["build", "--isolation", "chroot", "--format", "docker", "--pull-never"];
    await buildah(...build, ...values.flatMap((value) => ["--build-arg", value]), "-t", IMAGE, context);
  }
}
