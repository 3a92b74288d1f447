import { checkRestore, checkSpace, checkTemporary } from "../../../admin/doctor/check-machine.ts";
import { checkMounted } from "../../../admin/doctor/mounts.ts";
import { FORWARDING_FIX, portFix, problem, warning, type Finding } from "../../../admin/finding.ts";
import { portErrorText } from "../../../admin/health/wording.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { furtherBrokers, isBroker, isFurther, portOf } from "../cluster-file/brokers.ts";
import { CONTROLLER, type ClusterSpec, type HostSpec, type Service } from "../cluster-file/spec.ts";
import { hasAnyData, hasData } from "../identity/stored-data.ts";
import { dataDirectories, SERVICES } from "../layout.ts";
import { placeText, type Place } from "../remote/fleet.ts";
import { isStarted, unitOf, type Failure, type ServerFacts, type Visit } from "../survey/facts.ts";
import { firewallCommands } from "./hardening.ts";

/** The checks of the machines, whatever is installed on them. */

/** A node of the cluster file whose server could be read. */
export interface Server {
  readonly node: HostSpec;
  readonly facts: ServerFacts;
}

export function on(place: Pick<Place, "id" | "address">, findings: readonly Finding[]): Finding[] {
  return findings.map((finding) => ({ ...finding, message: `${placeText(place)}: ${finding.message}` }));
}

export function servicesOf({ isMember, isController, brokers }: HostSpec): readonly Service[] {
  const runs = { kafka: brokers > 0, zookeeper: isMember, [CONTROLLER]: isController };
  return [...SERVICES.filter((service) => runs[service]), ...furtherBrokers(brokers)];
}

/** `canSkip` says whether the command has the option --skip. */
export function checkAccess(spec: ClusterSpec, visits: readonly Visit[], { canSkip } = { canSkip: true }): Finding[] {
  return visits.flatMap(({ place, failure }) =>
    failure && failure.kind !== "skipped" ? on(place, [accessProblem(spec, place, failure, canSkip)]) : [],
  );
}

/** What to do if the server responded, but ssh refused its key or ours. Undefined for any other failure. */
export function loginAdvice({ file }: ClusterSpec, { sshHost }: Place, { kind, detail }: Failure): string | undefined {
  if (kind !== "ssh") return undefined;
  if (/host key/i.test(detail))
    return (
      `Compare the server's host key, and accept it with "ssh ${shellWord(sshHost)}". ` +
      `To accept the keys of new servers unseen, give "--ssh-option StrictHostKeyChecking=accept-new".`
    );
  if (/Permission denied|Too many authentication failures/.test(detail))
    return `Correct the user and key under ssh in ${file}. A key with a passphrase must be in the ssh agent.`;
  return undefined;
}

function unreachableAdvice({ file }: ClusterSpec, { id }: Place, canSkip: boolean): string {
  const otherwise = canSkip
    ? `To go on without it, add --skip ${id}. If it is lost, give the node a new server's address in ${file}.`
    : `If it is lost, remove it from hosts in ${file}.`;
  return `Check that the server is up and that its address is right. ${otherwise}`;
}

export function accessProblem(spec: ClusterSpec, place: Place, failure: Failure, canSkip: boolean): Finding {
  const { kind, detail } = failure;
  switch (kind) {
    case "ssh":
      return problem(
        "ssh",
        `ssh to ${place.sshHost} failed: ${detail}`,
        loginAdvice(spec, place, failure) ?? unreachableAdvice(spec, place, canSkip),
      );
    case "sudo":
    case "sudo-password":
      return problem(
        "sudo",
        `no command runs as root: ${detail}`,
        // sudo itself may complain of a password too, as when it has expired.
        kind === "sudo-password" || /password/.test(detail)
          ? "Give the ssh user's password on a terminal, in ODRADEK_SUDO_PASSWORD, " +
              "or with --sudo-password-file. It must be the same on all servers."
          : "Log in as root, or as a user who may run bash with sudo.",
      );
    case "tools":
      return problem("missing-tools", `the server lacks ${detail}.`, "Install that with its package manager.");
    case "locked":
      return problem(
        "locked",
        "another odradek deploy, restart or destroy is running.",
        "Wait until it ends. If its machine has gone away, the lock is released within two minutes.",
      );
    case "tunnels":
      return problem(
        "no-forwarding",
        "sshd refuses to forward connections, which the health checks need.",
        FORWARDING_FIX,
      );
    case "survey":
    case "reused":
    case "unconfirmed":
    case "left-alone":
    case "skipped":
      return problem("survey", `the server can't be read: ${detail}`, "Correct that, and run the command again.");
  }
}

export function checkDistinct(servers: readonly Server[]): Finding[] {
  return servers.flatMap(({ node, facts }) => {
    const first = servers.find((other) => other.facts.bootId === facts.bootId)?.node ?? node;
    const message = `this is the same machine as ${placeText(first)}.`;
    return first === node ? [] : on(node, [problem("same-server", message, "Give each node a server of its own.")]);
  });
}

export function checkFreePorts(spec: ClusterSpec, { node, facts }: Server): Finding[] {
  const { ports } = spec;
  return servicesOf(node)
    .flatMap((service): (number | undefined)[] => {
      const isOwn = isStarted(unitOf(facts, service));
      if (service === CONTROLLER) return isOwn ? [] : [ports.controller];
      const name = service === "zookeeper" ? "zookeeperMetrics" : "metrics";
      const opensMetrics = spec.engine === "odradek" && !(isOwn && facts.setup.ports[name] === ports[name]);
      const own = service === "zookeeper" ? [ports.zookeeper, ports.quorum, ports.election] : [ports.kafka];
      const opened = [...(isOwn ? [] : own), ...(opensMetrics ? [ports[name]] : [])];
      return isFurther(service) ? opened.map((port) => port && portOf(port, service)) : opened;
    })
    .concat(
      node.brokers === 0 || facts.registry?.unit.includes(` --port ${ports.registry} `) === true
        ? []
        : [ports.registry],
    )
    .filter((port) => port !== undefined && facts.listeningPorts.includes(port))
    .map((port) =>
      problem(
        "port-in-use",
        `port ${port} is in use, and not by one of the node's services.`,
        `Stop the program that holds it, which "ss -ltnp sport = :${port}" names, or change ports in ${spec.file}.`,
      ),
    );
}

/** A refused connection proves the route, and is normal before the service has started. */
export function checkRoutes(spec: ClusterSpec, { facts }: Server, readable: readonly Server[]): Finding[] {
  const closed = facts.peers.filter(
    ({ address, error = "ECONNREFUSED" }) =>
      error !== "ECONNREFUSED" && readable.some(({ node }) => node.address === address.host),
  );
  return closed
    .filter((one) => closed.find(({ address }) => address.host === one.address.host) === one)
    .map(({ address, error = "" }) => {
      const ports = closed.filter((one) => one.address.host === address.host).map((one) => one.address.port);
      const others = ports.length > 1 ? ` The same goes for port ${someOf(ports.slice(1))}.` : "";
      const message = `it can't reach ${formatAddress(address)}: ${portErrorText(error)}.${others}`;
      const target = readable.find(({ node }) => node.address === address.host);
      const commands = target === undefined ? [] : firewallCommands(spec, target.node, target.facts);
      const firewalld = commands.length === 0 ? "" : ` It runs firewalld, so as root on ${address.host}:`;
      return problem("port-unreachable", message, portFix(address, error, "") + firewalld, ...commands);
    });
}

export function checkDisks(spec: ClusterSpec, { node, facts }: Server): Finding[] {
  const temporary = servicesOf(node).flatMap((service) =>
    checkTemporary({
      role: isBroker(service) ? "broker" : "member",
      file: spec.file,
      directories: facts.directories
        .filter(({ path }) => dataDirectories(spec, service).includes(path))
        .map((directory) => ({ ...directory, key: "a data directory", deniedUser: undefined })),
    }),
  );
  const paths = [spec.paths.install, ...servicesOf(node).flatMap((service) => dataDirectories(spec, service))];
  const used = facts.directories.filter(({ path }) => paths.includes(path));
  const oneForEachDisk = new Map(used.map((directory) => [directory.space?.device, directory]));
  const isInUse = node.brokers > 0 ? hasData(facts, "kafka") : hasAnyData(facts);
  // On a server that has filled up, this run may be the remedy.
  const space = [...oneForEachDisk.values()]
    .flatMap(checkSpace)
    .map((finding): Finding => (isInUse ? { ...finding, severity: "warning" } : finding));
  // A problem would also stop the recovery that the restore may need first.
  const restores = used.flatMap(checkRestore).map((finding): Finding => ({ ...finding, severity: "warning" }));
  return [...used.flatMap(checkMounted), ...restores, ...temporary, ...space];
}

const SKEW_MS_NOTABLE = 2000;
const SKEW_MS_MAX = 60_000;

/** Compares the servers with each other: the operator's own clock does not matter. */
export function checkClocks(servers: readonly Server[]): Finding[] {
  const [ahead] = servers.toSorted((a, b) => b.facts.clockOffsetMs.min - a.facts.clockOffsetMs.min);
  const [behind] = servers.toSorted((a, b) => a.facts.clockOffsetMs.max - b.facts.clockOffsetMs.max);
  if (ahead === undefined || behind === undefined || ahead === behind) return [];
  const skewMs = ahead.facts.clockOffsetMs.min - behind.facts.clockOffsetMs.max;
  if (!(skewMs > SKEW_MS_NOTABLE)) return [];
  return [
    (skewMs > SKEW_MS_MAX ? problem : warning)(
      "clock-skew",
      `The clock of ${placeText(ahead.node)} is ${Math.round(skewMs / 1000)} s ahead of ` +
        `that of ${placeText(behind.node)}. Retention and transaction timeouts depend on it.`,
      "Synchronize the clocks, on each server:",
      "timedatectl set-ntp true",
    ),
  ];
}
