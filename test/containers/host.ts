import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { must } from "../../src/lib/assert.ts";
import { eventually, run, ServerProcess, temporaryDirectory, type Finished } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

/** The host's own address, as on a LAN. */
export const HOST_ADDRESS = "192.0.2.1";
const SLIRP_NAME_SERVER = "10.0.2.3";

/** Becomes the first process of the namespaces, so that everything in them ends with its standard input. */
const INIT = `
set -e
ip link set lo up
ip link add lan type bridge
ip address add ${HOST_ADDRESS}/24 dev lan
ip link set lan up
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
mount --bind "$0" /etc/resolv.conf
# Says at once that a name is unknown. Without an answer, the look-up of a stopped container would hang.
dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --address=/#/ --bind-interfaces --listen-address=${HOST_ADDRESS}
echo ready
read -r _`;

export type RunOptions = NonNullable<Parameters<typeof run>[2]>;

/** Whether this machine can be a `Host` that runs these programs. If not, it reports the tests as skipped. */
export async function canHost(tests: string, programs: readonly string[]): Promise<boolean> {
  const missing = process.platform === "linux" && process.getuid?.() === 0 ? [] : ["root on Linux"];
  for (const program of [..."ip iptables runc dnsmasq debootstrap kcat".split(" "), ...programs])
    if ((await run("sh", ["-c", 'command -v "$0"', program])).code !== 0) missing.push(program);
  if (missing.length > 0) reportSkipped(`${tests}, for lack of ${missing.join(", ")} (see .ci/full)`);
  return missing.length === 0;
}

/**
 * The machine of a container engine: network, mount and process namespaces with no route out. **Published ports exist
 * only for commands that go through `run` or `succeed`.**
 */
export class Host {
  #directory: ReturnType<typeof temporaryDirectory> | undefined;
  /** The variables of every command. */
  readonly env: Record<string, string> = {};
  #init: ChildProcess | undefined;

  path(name: string): string {
    this.#directory ??= temporaryDirectory();
    return join(this.#directory.path, name);
  }

  /** Call `close` even if this fails. */
  async open(): Promise<void> {
    writeFileSync(this.path("resolv.conf"), `nameserver ${HOST_ADDRESS}\n`);
    const flags = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"];
    const init = spawn("unshare", [...flags, "bash", "-c", INIT, this.path("resolv.conf")], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#init = init;
    await Promise.race([once(init.stdout, "data"), once(init, "exit")]);
    if (init.exitCode !== null) throw new Error("the namespaces could not be created");
  }

  /** Lends the host this machine's network, for a build that downloads packages. */
  async online<T>(action: () => Promise<T>): Promise<T> {
    const options = ["--configure", "--mtu=65520", "--disable-host-loopback"];
    const slirp = new ServerProcess("slirp4netns", [...options, String(this.#pid), "tap0"]);
    try {
      await eventually("slirp4netns has added a route", async () => {
        if (!slirp.running) throw new Error(`slirp4netns failed: ${slirp.output}`);
        return (await this.succeed(["ip", "route", "show", "default"])) !== "";
      });
      writeFileSync(this.path("resolv.conf"), `nameserver ${SLIRP_NAME_SERVER}\n`);
      return await action();
    } finally {
      writeFileSync(this.path("resolv.conf"), `nameserver ${HOST_ADDRESS}\n`);
      await slirp.stop();
    }
  }

  run(command: readonly string[], { timeoutMs = 90_000, cwd = "/", ...options }: RunOptions = {}): Promise<Finished> {
    // The command is a child of nsenter, and would outlive it.
    const limited = ["timeout", "--signal=KILL", String(timeoutMs / 1000), "env", "-C", cwd, ...command];
    const env = { ...this.env, ...options.env };
    return run("nsenter", [...this.#namespaces, ...limited], { ...options, env, timeoutMs: 2 * timeoutMs });
  }

  /** Returns the standard output. Throws if the command fails. */
  async succeed(command: readonly string[], options: RunOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.run(command, options);
    if (code !== 0) throw new Error(`${command.join(" ")} exited with ${code}:\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** It runs until `close`. */
  daemon(command: readonly string[]): ServerProcess {
    return new ServerProcess("nsenter", [...this.#namespaces, ...command], { env: this.env });
  }

  async close(): Promise<void> {
    if (this.#init?.exitCode === null) {
      this.#init.stdin?.end();
      await once(this.#init, "exit");
    }
    this.#directory?.remove();
  }

  get #pid(): number {
    return must(this.#init?.pid, "the namespaces");
  }

  get #namespaces(): string[] {
    const folder = `/proc/${this.#pid}/ns`;
    return [`--net=${folder}/net`, `--mount=${folder}/mnt`, `--pid=${folder}/pid_for_children`];
  }
}
