import { freshCommand } from "../../../lib/text/fresh-command.ts";
import { problem, type Finding } from "../../../admin/finding.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { brokerAt, furtherBrokers } from "../cluster-file/brokers.ts";
import { CONTROLLER, type ClusterSpec } from "../cluster-file/spec.ts";
import { CHECKPOINT_FILE, hasData } from "../identity/stored-data.ts";
import { dataDirectories, PROGRAM_ENTRIES, settingsPath } from "../layout.ts";
import { fileChanges } from "../node-files/changes.ts";
import { nodeFiles } from "../node-files/files.ts";
import type { Target } from "../plan/draft.ts";
import { placeText, type Place } from "../remote/fleet.ts";
import { isStarted, servicesOn, unitOf, type ServerDirectory, type ServerFacts } from "../survey/facts.ts";
import { servicesOf, type Server } from "./servers.ts";

/** The checks of what a server already has: nothing that is deployed may separate a service from its data. */

export function checkInstallation(target: Omit<Target, "release">, server: Server): Finding[] {
  const { spec } = target;
  const { errors } = server.facts.setup;
  if (errors.length > 0) return errors.map((message) => problem("config-error", message, "Correct that file."));
  return [
    ...checkOwnership(spec, server.facts),
    ...checkKeptSettings(target, server),
    ...checkPorts(spec, server),
    ...checkDirectories(spec, server),
  ];
}

/** Whether the units and the installation directory are those of a node that the cluster file can describe. */
export function checkOwnership(spec: ClusterSpec, facts: ServerFacts): Finding[] {
  const { install } = spec.paths;
  const entries = facts.directories.find(({ path }) => path === install)?.entries ?? [];
  const programs = entries.filter((name) => PROGRAM_ENTRIES.includes(name));
  const { unsafePaths = [] } = facts;
  if (unsafePaths.length > 0)
    return unsafePaths.map((text) => {
      const [what = "", ...remedy] = text.split(/(?<=\.) /);
      return problem("unsafe-path", what, remedy.join(" "));
    });
  if (programs.length === 0 || facts.release !== undefined || entries.includes(".deploy"))
    return checkUnits(spec, facts);
  return [
    problem(
      "foreign-directory",
      `${install} holds ${someOf(programs)}, but neither Odradek nor Apache Kafka.`,
      `Move that away, or change paths.install in ${spec.file}.`,
    ),
    ...checkUnits(spec, facts),
  ];
}

function checkUnits(spec: ClusterSpec, facts: ServerFacts): Finding[] {
  return servicesOn(facts).flatMap((service) => {
    const { isLoaded, command } = unitOf(facts, service);
    const words = command.split(" ");
    const path = settingsPath(spec, service);
    if (!isLoaded) return [];
    const hasKnownFile = command.includes(path) || facts.relocated?.includes(service) === true;
    if (hasKnownFile && !command.includes("--override")) return [];
    return problem(
      "foreign-unit",
      `${service}.service exists, and does not take its settings from ${path} alone. It runs ${words[0]}.`,
      `Set paths.install in ${spec.file} to that installation. ` +
        `Or move its settings to ${path}, and make the unit start with only that file.`,
    );
  });
}

function checkKeptSettings({ spec, units }: Omit<Target, "release">, { node, facts }: Server): Finding[] {
  return nodeFiles(spec, node, units).flatMap((file) => {
    const existing = facts.files.get(file.path);
    if (existing === undefined || !hasData(facts, file.service)) return [];
    return fileChanges(file, existing)
      .filter(({ losesData }) => losesData)
      .map(({ key, from, to }) =>
        problem(
          "data-would-be-lost",
          `${key} is ${from} in ${file.path}, and would become ${to}. The ${file.service} service would lose its data.`,
          `Make ${spec.file} match the server${key === "myid" ? ", where myid is id plus zookeeperIdOffset" : ""}. ` +
            "If the data is to be given up, stop the service and delete the data.",
        ),
      );
  });
}

function checkPorts(spec: ClusterSpec, { facts }: Server): Finding[] {
  const { securing } = spec;
  const ports = { ...spec.ports, ...(securing && { kafka: securing.plaintextPort, secure: securing.securePort }) };
  return (["kafka", "secure", "internal", "zookeeper", "quorum", "election", "controller"] as const).flatMap((name) => {
    const port = facts.setup.ports[name] ?? ports[name];
    const unit = name === "kafka" || name === "secure" || name === "internal" ? "kafka" : "zookeeper";
    // The voters' addresses are stored with the metadata.
    if (name === "controller" && spec.kraft !== undefined && port !== ports[name] && hasData(facts, CONTROLLER))
      return problem(
        "port-change",
        `the controller port is ${port}, and can't change.`,
        `Set ports.controller in ${spec.file} to ${port}.`,
      );
    if (name === "controller" || ports[name] === undefined || port === ports[name] || !isStarted(facts.units[unit]))
      return [];
    return problem(
      "port-change",
      `the ${name} port is ${port}, and would become ${ports[name]}. Ports can't change while the cluster runs.`,
      `Set ports.${name} in ${spec.file} to ${port}. Or stop the cluster with odradek destroy, which keeps the data, and deploy again.`,
    );
  });
}

const KNOWN_ENTRY = /^(meta\.properties|\.lock|myid|version-2|bootstrap\.checkpoint|__cluster_metadata-0)$/;
const HARMLESS_ENTRY = /^(lost\+found|README\.md|\.odradek-ballast(\.tmp)?)$|\.(out|log)(\.[\w.-]+)?$/;

/** A data directory is given to the services' user, and `destroy --data` empties it. */
export function holdsOtherFiles({ entries, hasSegments }: ServerDirectory): boolean {
  if (hasSegments === true || entries.includes(CHECKPOINT_FILE)) return false;
  return !entries.some((name) => KNOWN_ENTRY.test(name)) && entries.some((name) => !HARMLESS_ENTRY.test(name));
}

function checkDirectories(spec: ClusterSpec, { node, facts }: Server): Finding[] {
  const findings: Finding[] = [];
  const wanted = servicesOf(node).flatMap((service) => dataDirectories(spec, service));
  for (const directory of facts.directories) {
    const { path, entries, owner } = directory;
    if (!wanted.includes(path)) continue;
    if (holdsOtherFiles(directory) && !wanted.some((other) => other.startsWith(`${path}/`)))
      findings.push(
        problem(
          "foreign-directory",
          `${path} holds other files: ${someOf(entries)}.`,
          `Choose an empty directory under paths in ${spec.file}.`,
        ),
      );
    const further = furtherBrokers(node.brokers).find((service) => dataDirectories(spec, service).includes(path));
    if (owner !== undefined && owner.brokerId !== brokerAt(node, further ?? "kafka").id)
      findings.push(
        problem(
          "id-mismatch",
          `${path} holds the data of broker ${owner.brokerId}.`,
          further === undefined
            ? `If it is that broker, give this host "id: ${owner.brokerId}" in ${spec.file}. If it is a clone, or that broker ` +
                `has left the cluster, stop its services and delete its data with "${freshCommand(spec.paths.install, true)}".`
            : `It is needed for broker ${brokerAt(node, further).id}. Move it away, or delete it if that broker has left the cluster.`,
        ),
      );
  }
  return findings;
}

export function checkClusterIds(servers: readonly { node: Place; facts: ServerFacts }[]): Finding[] {
  const holders = new Map<string, string>();
  for (const { node, facts } of servers)
    for (const { owner } of facts.directories)
      if (owner?.clusterId !== undefined) holders.set(owner.clusterId, placeText(node));
  if (holders.size <= 1) return [];
  return [
    problem(
      "cluster-id-mismatch",
      `The servers hold the data of different clusters: ${someOf([...holders].map(([id, node]) => `${id} on ${node}`))}.`,
      "Remove the other cluster's hosts from the file, or delete their data. " +
        "If it was founded by empty servers after a loss, run odradek recover.",
    ),
  ];
}
