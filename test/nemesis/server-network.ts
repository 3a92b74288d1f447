import { randomInt } from "node:crypto";
import { join } from "node:path";
import process from "node:process";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";

/** The last octet of the first server's address. */
const FIRST_SERVER = 11;

/** Counted up, so that the networks of one process never share a name or a subnet. */
let nextNetwork = randomInt(10_000, 90_000);

/**
 * Simulates servers on one machine. Each is a network namespace with its own address, on a bridge that this
 * process can also reach. Requires Linux, root and ip(8).
 */
export class ServerNetwork {
  readonly addresses: readonly string[];
  readonly #id: string;
  readonly #net: string;
  readonly #undo = new Map<string, () => Promise<unknown>>();

  private constructor(servers: number) {
    const number = nextNetwork++;
    this.#id = `odr${number}`;
    this.#net = `10.${64 + ((number >> 8) % 64)}.${number % 256}`;
    this.addresses = Array.from({ length: servers }, (_, index) => `${this.#net}.${FIRST_SERVER + index}`);
  }

  /** Returns the reason why this machine cannot create the network, or undefined if it can. */
  static async unavailableReason(): Promise<string | undefined> {
    if (process.platform !== "linux") return "network namespaces are Linux's";
    if (process.getuid?.() !== 0) return "it wants to be root, for network namespaces";
    const name = `odr-try-${process.pid}`;
    const made = await run("ip", ["netns", "add", name]).catch((error: unknown) => ({
      code: 1,
      stderr: String(error),
    }));
    if (made.code !== 0) return `ip netns add (Debian: iproute2) says: ${made.stderr.trim()}`;
    await ip("netns", "del", name);
    return undefined;
  }

  static async create(servers: number): Promise<ServerNetwork> {
    const network = new ServerNetwork(servers);
    await network.#make();
    return network;
  }

  /** The address at which the servers reach this process. */
  get bridgeAddress(): string {
    return `${this.#net}.1`;
  }

  /** The command prefix that runs a command on this server, without a wrapper process. */
  on(server: number): readonly [string, string] {
    return ["nsenter", `--net=/run/netns/${this.#namespace(server)}`];
  }

  /** Silently drops all traffic to and from this server until `heal`. */
  async isolate(server: number): Promise<void> {
    await this.#once(
      `cut ${server}`,
      ["link", "set", this.#link(server), "down"],
      ["link", "set", this.#link(server), "up"],
    );
  }

  /** Drops the packets that `from` sends to `to`, in that direction only. */
  async partition(from: number, to: number): Promise<void> {
    const route = ["blackhole", `${this.addresses[to - 1]}/32`];
    const at = ["-n", this.#namespace(from), "route"];
    await this.#once(`part ${from} ${to}`, [...at, "add", ...route], [...at, "del", ...route]);
  }

  /** Silently drops the packets that `from` sends to `to`, or only those for one TCP port. Requires nft(8). */
  async drop(from: number, to: number, port?: number): Promise<void> {
    const match = `ip saddr ${this.addresses[from - 1]}${port === undefined ? "" : ` tcp dport ${port}`}`;
    await this.#dropMatching(to, match);
  }

  /** Servers can open no connection to each other, but the open ones work. Requires nft(8). */
  async dropNewConnections(): Promise<void> {
    for (const index of this.addresses.keys())
      await this.#dropMatching(index + 1, `iif eth0 ip saddr != ${this.bridgeAddress} tcp flags == syn`);
  }

  async #dropMatching(to: number, match: string): Promise<void> {
    const nft = (script: string): Promise<void> => ip("netns", "exec", this.#namespace(to), "nft", script);
    await nft(`table ip faults { chain input { type filter hook input priority 0; ${match} drop; }; }`);
    this.#undo.set(`drop ${to}`, () => nft("delete table ip faults"));
  }

  /** Delays the packets that this server sends to the others. Requires Python. */
  async delay(server: number, ms: number): Promise<void> {
    const [command, namespace] = this.on(server);
    const peers = this.addresses.filter((_, index) => index + 1 !== server);
    const script = join(packageRoot, "test/nemesis/delay.py");
    const relay = new ServerProcess(command, [namespace, "python3", script, String(ms), ...peers]);
    this.#undo.set(`delay ${relay.child.pid}`, () => relay.stop());
    await eventually("packets are delayed", () => relay.output === "ready\n" || !relay.running);
    if (!relay.running) throw new Error(`Failed to delay packets: ${relay.output}`);
  }

  async heal(): Promise<void> {
    const undo = [...this.#undo.values()];
    this.#undo.clear();
    for (const each of undo) await each();
  }

  async remove(): Promise<void> {
    for (const server of this.addresses.keys()) await run("ip", ["netns", "del", this.#namespace(server + 1)]);
    await run("ip", ["link", "del", this.#id]);
  }

  async #make(): Promise<void> {
    await ip("link", "add", this.#id, "type", "bridge");
    await ip("addr", "add", `${this.bridgeAddress}/24`, "dev", this.#id);
    await ip("link", "set", this.#id, "up");
    for (const [index, address] of this.addresses.entries()) {
      const [namespace, link] = [this.#namespace(index + 1), this.#link(index + 1)];
      await ip("netns", "add", namespace);
      await ip("link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", namespace);
      await ip("link", "set", link, "master", this.#id, "up");
      await ip("-n", namespace, "addr", "add", `${address}/24`, "dev", "eth0");
      await ip("-n", namespace, "link", "set", "eth0", "up");
      await ip("-n", namespace, "link", "set", "lo", "up");
    }
  }

  async #once(what: string, args: readonly string[], back: readonly string[]): Promise<void> {
    if (this.#undo.has(what)) return;
    this.#undo.set(what, () => ip(...back));
    await ip(...args);
  }

  #namespace(server: number): string {
    return `${this.#id}-${server}`;
  }

  /** Interface names are limited to 15 characters. */
  #link(server: number): string {
    return `${this.#id}v${server}`;
  }
}

async function ip(...args: readonly string[]): Promise<void> {
  const { code, stderr } = await run("ip", args);
  if (code !== 0) throw new Error(`ip ${args.join(" ")}: ${stderr.trim()}`);
}
