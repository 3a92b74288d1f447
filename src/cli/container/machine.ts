import { execFileSync } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { existsSync, readFileSync, statSync } from "node:fs";
import { hostname, networkInterfaces, release, totalmem } from "node:os";
import process from "node:process";
import type { Network } from "../../run/container/host-clients.ts";
import type { Machine } from "../../run/container/machine.ts";
import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import { errorCode, ignoreOperational, UsageError } from "../../lib/error.ts";
import { readMounts } from "./mounts.ts";

/** An engine's DNS answers at once. One that does not must not delay the start. */
const DNS_MS_MAX = 300;
const COMMAND_MS_MAX = 30_000;
const CONTAINER_ID = /^[\da-f]{12}$/;
/** The kernels of Docker Desktop and its likes, whose host is outside the virtual machine. */
const DESKTOP_KERNEL = /linuxkit|microsoft|wsl|orbstack/i;

/** Finds out what the engine has set up around this process. The commands in its variables run through `launcher`. */
export async function inspectContainer(
  launcher: readonly string[] = [],
): Promise<{ machine: Machine; network: Network }> {
  const routes = table("/proc/net/route").slice(1);
  const interfaces = networkInterfaces();
  const own = Object.values(interfaces).flatMap((list) => list?.filter(({ internal }) => !internal) ?? []);
  const [outward = ""] = routes.find(([, destination]) => destination === "00000000") ?? [];
  const { address } = [...(interfaces[outward] ?? []), ...own].find(({ family }) => family === "IPv4") ??
    own[0] ?? { address: "127.0.0.1" };
  const isRootless = table("/proc/self/uid_map").some(([, , count]) => count !== "4294967295");
  const [name, isInDesktop] = await askDns(address);
  const memoryBytes = process.constrainedMemory();
  const network: Network = {
    addresses: own.flatMap(({ cidr }) => cidr ?? []),
    gateways: [
      ...routes.map(([, , gateway = ""]) => Buffer.from(gateway, "hex").toReversed().join(".")),
      ...table("/proc/net/ipv6_route").map(([, , , , gateway = ""]) => gateway.replace(/.{4}(?!$)/g, "$&:")),
      // The kernel lists no gateway for a second network, whose first address is the host's all the same.
      ...routes.flatMap(([, subnet = "", gateway]) => (gateway === "00000000" ? [firstAddress(subnet)] : [])),
    ],
    isForwarded: (port) => isRootless && isForeignSocket(port),
  };
  const machine: Machine = {
    environment: process.env,
    hostName: hostname(),
    name: name ?? address,
    address,
    isRoutedFromHost: !isRootless && !isInDesktop && !DESKTOP_KERNEL.test(release()),
    // A container's own network has neither a bridge nor a hardware device.
    hasHostNetwork: table("/proc/net/dev").some(([label = ""]) =>
      ["bridge", "device"].some((kind) => existsSync(`/sys/class/net/${label.split(":")[0]}/${kind}`)),
    ),
    memoryBytes: memoryBytes > 0 && memoryBytes < totalmem() ? memoryBytes : undefined,
    mountPoints: new Set(readMounts().keys()),
    exists: existsSync,
    read(path) {
      if (statSync(path).size > USER_FILE_BYTES_MAX) throw new UsageError(`it exceeds ${USER_FILE_BYTES_MAX} bytes`);
      return readFileSync(path);
    },
    run: (command) =>
      execFileSync("/usr/bin/env", [...launcher, "bash", "-o", "pipefail", "-c", command], {
        encoding: "utf8",
        stdio: "pipe",
        timeout: COMMAND_MS_MAX,
      }),
  };
  return { machine, network };
}

/** Asks the DNS and not /etc/hosts, because only the DNS is the same for other containers. */
async function askDns(address: string): Promise<[name: string | undefined, isInDesktop: boolean]> {
  const resolver = new Resolver({ timeout: DNS_MS_MAX, tries: 1 });
  const timer = setTimeout(() => resolver.cancel(), DNS_MS_MAX);
  const ifOwn = async (name: string | undefined): Promise<string | undefined> =>
    name !== undefined && (await resolver.resolve4(name)).includes(address) ? name : undefined;
  const pointer = `${address.split(".").toReversed().join(".")}.in-addr.arpa`;
  // A failed look-up means that the engine serves no such name.
  const [byHostName, byAddress, desktopName] = await Promise.all([
    // An id changes when the container is created again, which would strand its clients.
    ifOwn(CONTAINER_ID.test(hostname()) ? undefined : hostname()).catch(ignoreOperational),
    resolver
      .resolvePtr(pointer)
      .then((names) => ifOwn(names.find((name) => !CONTAINER_ID.test(name.split(".")[0] ?? ""))))
      .catch(ignoreOperational),
    // Only engines in a virtual machine serve this name.
    resolver.resolve4("host.docker.internal").then(
      () => "known",
      (error: unknown) => (["ETIMEOUT", "ECANCELLED"].includes(errorCode(error) ?? "") ? "unanswered" : "unknown"),
    ),
  ]);
  clearTimeout(timer);
  const name = byHostName ?? byAddress;
  // If the DNS answers nothing, assume a virtual machine, because localhost works on all engines.
  return [name, desktopName === "known" || (desktopName === "unanswered" && name === undefined)];
}

/** The CPU limit in whole cores, or Infinity. Node.js finds it under cgroup v2, but not always under v1. */
export function coreLimit(): number {
  const [quota = -1, period = 1] = ["quota", "period"].map((name) =>
    Number(table(`/sys/fs/cgroup/cpu/cpu.cfs_${name}_us`)[0]?.[0]),
  );
  return quota > 0 ? Math.ceil(quota / period) : Infinity;
}

function firstAddress(subnet: string): string {
  const [last = 0, ...rest] = Buffer.from(subnet, "hex");
  return [...rest.toReversed(), last | 1].join(".");
}

/** Rootless Podman forwards a published port from a socket inside the container, which belongs to the engine's user. */
function isForeignSocket(port: number): boolean {
  const end = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const sockets = [...table("/proc/net/tcp"), ...table("/proc/net/tcp6")];
  const owner = sockets.find(([, local, , state]) => local?.endsWith(end) === true && state === "01")?.[7];
  return owner !== undefined && Number(owner) !== process.getuid?.();
}

/** The words of each line; none if the kernel lacks the file. */
function table(path: string): string[][] {
  const lines = existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : [];
  return lines.filter((line) => line !== "").map((line) => line.trim().split(/\s+/));
}
