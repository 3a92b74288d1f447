import { randomInt } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run, temporaryDirectory } from "../support/harness/processes.ts";
import { BareServer } from "./bare-server.ts";
import { rootFilesystem } from "./root-filesystem.ts";
import { succeed } from "./shell.ts";

export const ADDRESSES = ["172.31.57.62", "172.31.57.63", "172.31.57.64"] as const;
export const SPARE_ADDRESSES = ["172.31.57.65", "172.31.57.66"] as const;
export const ADMIN_ADDRESS = "172.31.57.1";
const PROGRAMS = ["ip", "systemd-nspawn", "debootstrap", "ssh", "setpriv"];

/**
 * Bare servers and an administrator's machine on one switch. The addresses exist only in network namespaces that
 * this class creates, so **every command that uses them must go through `admin`** or run on a server.
 */
export class TestNetwork {
  readonly servers: BareServer[] = [];
  readonly #name = `odradek-${randomInt(100_000, 1_000_000)}`;
  readonly #directory = temporaryDirectory();
  readonly #namespaces: string[] = [];
  /** For `ssh -F`: logs in to every server as root. */
  readonly sshConfig = join(this.#directory.path, "ssh_config");
  readonly sshKey = join(this.#directory.path, "key");
  readonly knownHosts = join(this.#directory.path, "known_hosts");

  /** Returns what this machine is missing to run the servers, if anything. */
  static async missingRequirement(programs: readonly string[] = []): Promise<string | undefined> {
    if (process.platform !== "linux" || process.getuid?.() !== 0) return "root on Linux";
    for (const program of [...PROGRAMS, ...programs])
      if ((await run("sh", ["-c", 'command -v "$0"', program])).code !== 0) return `${program} (see .ci/full)`;
    return undefined;
  }

  /** Call `remove` even if this fails. */
  async boot(addresses: readonly string[] = ADDRESSES): Promise<void> {
    const root = await rootFilesystem();
    const authorizedKey = await this.#setUpSsh(root);
    await this.#addNamespace(this.#name);
    // A bridge otherwise takes the address of one of its ports, and changes it when that port leaves.
    await this.#ip("link", "add", "switch", "address", "02:00:00:00:00:01", "type", "bridge");
    await this.#ip("address", "add", `${ADMIN_ADDRESS}/24`, "dev", "switch");
    await this.#ip("link", "set", "switch", "up");
    for (const [index, address] of addresses.entries()) {
      const [name, port] = [`${this.#name}-${index + 1}`, `port${index + 1}`];
      await this.#addNamespace(name);
      await this.#ip("link", "add", port, "master", "switch", "type", "veth", "peer", "name", "eth0", "netns", name);
      await succeed(["ip", "-n", name, "address", "add", `${address}/24`, "dev", "eth0"]);
      await succeed(["ip", "-n", name, "link", "set", "eth0", "up"]);
      this.servers.push(
        new BareServer({
          name,
          address,
          authorizedKey,
          rootFilesystem: root,
          disk: join(this.#directory.path, name),
          ssh: this.admin("ssh", "-F", this.sshConfig),
          setLink: (state) => this.#ip("link", "set", port, state),
        }),
      );
    }
    await Promise.all(this.servers.map((server) => server.boot()));
  }

  /**
   * Wraps a command so that it runs on the administrator's machine, which has this machine's files and
   * programs.
   */
  admin(...command: readonly string[]): [string, ...string[]] {
    return ["nsenter", `--net=/run/netns/${this.#name}`, ...command];
  }

  /** Moves these servers to a switch of their own, on which they reach only each other. */
  async isolate(servers: readonly BareServer[]): Promise<void> {
    await this.#ip("link", "add", "island", "up", "type", "bridge");
    await this.#plug(servers, "island");
  }

  async rejoin(servers: readonly BareServer[]): Promise<void> {
    await this.#plug(servers, "switch");
    await this.#ip("link", "delete", "island");
  }

  async remove(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.remove()));
    for (const name of this.#namespaces) await succeed(["ip", "netns", "delete", name]);
    this.#directory.remove();
  }

  async #plug(servers: readonly BareServer[], bridge: string): Promise<void> {
    for (const server of servers)
      await this.#ip("link", "set", `port${this.servers.indexOf(server) + 1}`, "master", bridge);
  }

  /** Returns the public key. */
  async #setUpSsh(root: string): Promise<string> {
    const { sshKey: key, knownHosts } = this;
    await succeed(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key]);
    writeFileSync(knownHosts, `172.31.57.* ${readFileSync(`${root}/etc/ssh/ssh_host_ed25519_key.pub`, "utf8")}`);
    const settings = [
      "User root",
      `IdentityFile "${key}"`,
      "IdentitiesOnly yes",
      `UserKnownHostsFile "${knownHosts}"`,
      "BatchMode yes",
      "ConnectTimeout 10",
      // The default key exchange takes much more CPU.
      "KexAlgorithms curve25519-sha256",
      "LogLevel ERROR",
    ];
    writeFileSync(this.sshConfig, `${settings.join("\n")}\n`);
    return readFileSync(`${key}.pub`, "utf8");
  }

  async #addNamespace(name: string): Promise<void> {
    await succeed(["ip", "netns", "add", name]);
    this.#namespaces.push(name);
    await succeed(["ip", "-n", name, "link", "set", "lo", "up"]);
  }

  #ip(...args: readonly string[]): Promise<string> {
    return succeed(["ip", "-n", this.#name, ...args]);
  }
}
