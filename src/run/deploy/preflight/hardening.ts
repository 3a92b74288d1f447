import { warning, type Finding } from "../../../admin/finding.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { brokerServices, portOf } from "../cluster-file/brokers.ts";
import { CONTROLLER, type ClusterSpec, type HostSpec, type Service } from "../cluster-file/spec.ts";
import { addedPorts } from "../listeners/addresses.ts";
import { isStarted, unitOf, type ServerFacts } from "../survey/facts.ts";

/** What RHEL and its relatives turn on by default: firewalld and SELinux. */

/** The types of files that systemd may run as an unconfined service. Files below /opt have them. */
const RUNNABLE_TYPES = ["usr_t", "bin_t"];

/** Rules other than ports may admit the cluster too, so this only warns, and only until the node runs. */
export function checkFirewall(spec: ClusterSpec, node: HostSpec, facts: ServerFacts): Finding[] {
  const voter = node.isController ? CONTROLLER : "zookeeper";
  const services: Service[] = node.brokers > 0 ? brokerServices(node) : [voter];
  const commands = services.every((service) => isStarted(unitOf(facts, service)))
    ? []
    : firewallCommands(spec, node, facts);
  if (commands.length === 0) return [];
  const fix = "Unless other rules admit the other servers and the clients, run as root on it:";
  return [warning("firewalld", "firewalld runs, and does not list all of the node's ports.", fix, ...commands)];
}

/** Opens the node's ports that firewalld does not list. Empty if there are none, or it does not run. */
export function firewallCommands(spec: ClusterSpec, node: HostSpec, { firewalldPorts }: ServerFacts): string[] {
  if (firewalldPorts === undefined) return [];
  const { ports, securing } = spec;
  const needed = [
    ...brokerServices(node).flatMap((service) => [
      portOf(ports.kafka, service),
      securing && portOf(securing.securePort, service),
    ]),
    ...addedPorts(spec, node),
    ...(node.brokers > 0 ? [ports.registry] : []),
    ...(node.isMember ? [ports.zookeeper] : []),
    ...(node.isMember && spec.nodes.length > 1 ? [ports.quorum, ports.election] : []),
    ...(node.isController ? [ports.controller] : []),
  ];
  const ranges = firewalldPorts.map((listed) => /^(\d+)(?:-(\d+))?\/tcp$/.exec(listed) ?? []);
  const options = [...new Set(needed)]
    .filter((port) => port !== undefined)
    .filter((port) => !ranges.some(([, first, last = first]) => Number(first) <= port && port <= Number(last)))
    .map((port) => `--add-port=${port}/tcp`)
    .join(" ");
  return options === "" ? [] : [`firewall-cmd --permanent ${options}`, "firewall-cmd --reload"];
}

export function checkSelinux({ paths: { install } }: ClusterSpec, { selinux, units }: ServerFacts): Finding[] {
  const hasStarted = units.kafka.isLoaded ? isStarted(units.kafka) : Object.values(units).some(isStarted);
  if (selinux === undefined || hasStarted || RUNNABLE_TYPES.includes(selinux.installType ?? "")) return [];
  const pattern = `${install.replace(/[^\w/-]/g, String.raw`\$&`)}(/.*)?`;
  return [
    warning(
      "selinux",
      `SELinux is enforcing, and may keep systemd from running programs in ${install}, ` +
        `whose type is ${selinux.installType ?? "unknown"}.`,
      "Give the directory the type of /opt, as root. semanage is in the package policycoreutils-python-utils:",
      `mkdir -p ${shellWord(install)}`,
      `semanage fcontext -a -t usr_t ${shellWord(pattern)}`,
      `restorecon -R ${shellWord(install)}`,
    ),
  ];
}
