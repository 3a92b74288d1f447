import { formatAddress, sameAddress } from "../../lib/network/address.ts";
import { firstBrokerOf } from "../../lib/network/racks.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { hungFix, portFix, problem, warning, type Finding } from "../finding.ts";
import { buildLines, isMixed, serviceBuilds } from "../health/builds.ts";
import {
  brokerHealth,
  hidingPort,
  isFull,
  isRunning,
  type BrokerFacts,
  type ClusterFacts,
  type MemberFacts,
  type TopicFacts,
} from "../health/facts.ts";
import { memberHealth, portHealth } from "../health/health.ts";
import { neededBrokers, isOffline, isUnderReplicated, partitionsWhere, refusesWrites } from "../health/predicates.ts";
import { HUNG_TEXT, memberText, portErrorText, portText } from "../health/wording.ts";
import { usersFirst } from "../own-topics.ts";
import { checkHealthReports, checkUnregistered, isDemoted } from "./check-broker-faults.ts";
import { checkProtocol, checkQuorum } from "./check-apache.ts";
import { checkMemberProblem, IF_MOST_ARE_LOST } from "./check-member-problem.ts";
import { checkFullDisks } from "./check-full-disks.ts";
import { servicesOf, type Facts } from "./facts.ts";
import { arePeerPortsPrivate, unknownHealth } from "./unchecked.ts";

/** The checks of a running cluster, as seen from this machine. */
export function checkCluster(facts: Facts): Finding[] {
  const { cluster, nodes } = facts;
  if (cluster === undefined) return [];
  const ownMemberRuns = nodes.some(({ member }) =>
    ["serving", "waiting"].includes(member?.settings?.state?.kind ?? ""),
  );
  if (!isRunning(cluster) && !ownMemberRuns) return notRunning(facts, cluster);
  const causes = [...checkProtocol(cluster), ...checkQuorum(cluster)];
  return [
    ...cluster.members.flatMap(checkMember),
    ...checkOwnMembers(facts, cluster),
    ...checkOneEnsemble(cluster),
    ...checkOneCluster(cluster),
    ...checkHealthReports(cluster),
    ...(arePeerPortsPrivate(facts, cluster) ? [] : checkPeerPorts(cluster)),
    ...cluster.brokers.flatMap((broker) => checkUnregistered(broker) ?? checkBroker(broker, facts)),
    ...(causes.length > 0 ? causes : checkController(facts, cluster)),
    ...checkFullDisks(cluster),
    ...checkBuilds(cluster),
  ];
}

function checkBuilds(cluster: ClusterFacts): Finding[] {
  const builds = serviceBuilds(cluster);
  if (!isMixed(builds)) return [];
  return [
    warning(
      "mixed-versions",
      `The nodes run different builds: ${buildLines(builds).join("; ")}.`,
      "This is expected during an upgrade or a migration: complete it.",
    ),
  ];
}

function notRunning(facts: Facts, { bootstrap, members }: ClusterFacts): Finding[] {
  const [hung] = [
    ...members.filter(({ state }) => "isHung" in state),
    ...bootstrap.filter(({ isHung }) => isHung === true),
  ];
  if (facts.nodes.length === 0 || hung !== undefined) {
    const tried = [
      ...bootstrap.map((port) => `${formatAddress(port.address)}: ${portText(port)}`),
      ...members.map(({ address, state }) => `${formatAddress(address)}: ${memberText(state)}`),
    ];
    const codes = [
      ...bootstrap.map(({ error }) => error),
      ...members.map(({ state }) => "code" in state && state.code),
    ];
    const fix = codes.some((code) => /^ERR_TLS_|AUTHENTICATION|SASL|KERBEROS/.test(code || ""))
      ? "Check the protocol, the certificates and the login in the file of --command-config."
      : "Check the address, that the cluster runs, and that no firewall blocks the port.";
    return [
      problem(
        "unreachable",
        `The cluster cannot be reached (${tried.join("; ")}).`,
        hung === undefined ? fix : hungFix(hung.address),
      ),
    ];
  }
  const units = servicesOf(facts).flatMap((service) => service.units?.slice(0, 1) ?? []);
  const message = "No member and no broker responds, so only the files were checked.";
  if (units.some(({ activeState }) => activeState === "active" || activeState === "activating")) {
    const logs = `journalctl ${units.map(({ name }) => `-u ${shellWord(name)}`).join(" ")} -n 20`;
    return [problem("unreachable", message, "systemd has started this node. Read why it does not serve:", logs)];
  }
  if (units.length > 0) {
    const start = `systemctl start ${units.map(({ name }) => shellWord(name)).join(" ")}`;
    return [warning("not-running", message, "Start this node, and run the doctor again:", start)];
  }
  const how = facts.nodes.some(({ isLocal }) => isLocal) ? " with odradek up" : "";
  return [warning("not-running", message, `Start the cluster${how}, and run the doctor again.`)];
}

function checkMember({ id, address, state }: MemberFacts): Finding[] {
  const name = `ZooKeeper member ${id === undefined ? "" : `${id} `}at ${formatAddress(address)}`;
  if ("problem" in state) return [checkMemberProblem(name, state.problem)];
  if (state.kind === "serving") return [];
  if (state.kind === "unreachable" && memberHealth(state) === "unknown")
    return [unknownHealth(name, { address, error: state.code })];
  if (state.kind === "waiting")
    return [
      problem(
        "no-quorum",
        `${name} runs, but is not part of a quorum.`,
        "More than half of the members must run and reach each other on their quorum and election ports. If they " +
          `do run, compare their server lines and myid files: run the doctor on each server. ${IF_MOST_ARE_LOST}`,
      ),
    ];
  const start = `Start it: "systemctl start zookeeper" on ${address.host}. If it runs, compare its clientPort with this address.`;
  const fix =
    "isHung" in state
      ? hungFix(address)
      : portFix(address, state.kind === "silent" ? "ERR_NOT_A_MEMBER" : state.code, start);
  return [problem("member-down", `${name} is down: ${memberText(state)}.`, fix)];
}

/** A node's own member need not be among those that its broker uses. */
function checkOwnMembers({ nodes }: Facts, { members, uncheckedMembers = [] }: ClusterFacts): Finding[] {
  if (uncheckedMembers.length > 0) return [];
  if (members.some(({ state }) => state.kind !== "serving")) return [];
  return nodes.flatMap(({ member }) => {
    const { myId, client, state } = member?.settings ?? {};
    return client === undefined || state === undefined ? [] : checkMember({ id: myId, address: client, state });
  });
}

function checkOneEnsemble({ members }: ClusterFacts): Finding[] {
  const heads = members.filter(
    ({ state }) => state.kind === "serving" && ["leader", "standalone"].includes(state.mode),
  );
  const isAlone = ({ state }: MemberFacts): boolean => state.kind === "serving" && state.mode === "standalone";
  if (heads.length < 2 && !(members.length > 1 && heads.some(isAlone))) return [];
  const modes = heads.map(({ address, state }) => `${formatAddress(address)} is ${memberText(state)}`);
  return [
    problem(
      "separate-ensembles",
      `The members do not form one ensemble: ${modes.join(", ")}. Brokers see different data on each.`,
      "Give every member the same server.N lines and its own myid. Stop all brokers and members, and keep the " +
        "version-2 directories only on the member that has the cluster's data. Then start the members.",
    ),
  ];
}

function checkOneCluster({ bootstrap, clusterId }: ClusterFacts): Finding[] {
  const others = bootstrap.filter(({ error }) => error === "ERR_OTHER_CLUSTER");
  if (others.length === 0) return [];
  const subject = `The broker at ${someOf(others.map(({ address }) => formatAddress(address)))}`;
  if (clusterId === undefined)
    return [
      problem(
        "separate-clusters",
        `${subject} belongs to another cluster, and this cluster does not respond.`,
        "Stop the other cluster and start this one, or give one of them other ports.",
      ),
    ];
  return [
    problem(
      "separate-clusters",
      `${subject} belongs to another cluster than ${clusterId}, which this report describes.`,
      "Check the addresses. If lost servers were replaced with empty ones, those have founded a new cluster: keep that " +
        'broker\'s disks, stop the clients, and run "odradek recover".',
    ),
  ];
}

function checkPeerPorts({ members, ensemble }: ClusterFacts): Finding[] {
  const allRun = members.every(({ state }) => state.kind === "serving" || state.kind === "waiting");
  return ensemble.flatMap(({ id, ports }) => {
    const state = members.find((member) => member.id === id)?.state;
    // A member that is down has been reported already.
    const runs = state === undefined ? allRun : state.kind === "serving" || state.kind === "waiting";
    if (ports === undefined || !runs) return [];
    const leads = state?.kind === "serving" && state.mode === "leader";
    return Object.entries(ports).flatMap(([kind, { address, error }]) => {
      // Only the leader listens on its quorum port. A refusal shows that no firewall drops the connection.
      if (error === undefined || (kind === "quorum" && !leads && error === "ECONNREFUSED")) return [];
      return problem(
        `${kind}-port-unreachable`,
        `The ${kind} port of server.${id}, ${formatAddress(address)}, cannot be reached: ${portErrorText(error)}.`,
        portFix(
          address,
          error,
          `Check that member ${id} runs with the same server.${id} line, that this host name is not a loopback ` +
            `address in its /etc/hosts, and that its firewall allows TCP port ${address.port}.`,
        ),
      );
    });
  });
}

function checkBroker(
  { id, registered, advertised, otherListeners }: BrokerFacts,
  { nodes, cluster }: Facts,
): Finding[] {
  const own = nodes.find(({ broker }) => broker?.settings?.id === id)?.broker;
  const hiding = registered ? advertised : cluster && hidingPort(cluster);
  if (hiding !== undefined && portHealth(hiding) === "unknown") return [unknownHealth(`Broker ${id}`, hiding)];
  if (!registered) {
    const { name: unit, activeState } = own?.units?.[0] ?? {};
    if (unit !== undefined && activeState === "active") {
      const message = `Broker ${id}, this server's, runs but has not joined the cluster.`;
      const fix = "It needs a ZooKeeper quorum, and its log says what else it waits for:";
      return [problem("broker-waiting", message, fix, `journalctl -u ${shellWord(unit)} -n 20`)];
    }
    if (unit !== undefined) {
      const commands = [`systemctl start ${shellWord(unit)}`, `journalctl -u ${shellWord(unit)} -n 20`];
      const fix = "Start it. It needs a ZooKeeper quorum, and its log says what else it waits for:";
      return [problem("broker-down", `Broker ${id}, this server's, is down.`, fix, ...commands)];
    }
    const setup = cluster?.kraft ? `node.id=${id} and newly formatted` : `broker.id=${id} and empty`;
    const recoverFirst = ' But if a partition has no leader, or several servers are lost, run "odradek recover" first.';
    const worse = cluster?.kraft ? "" : recoverFirst;
    const former = (cluster?.orders ?? []).filter((order) => order.id === firstBrokerOf(id)).map(({ host }) => host);
    const where = former.length === 0 ? "" : ` on its present server, not on the replaced ${someOf(former)}`;
    const fix = `Start it${where}. If its server is lost, set up a new one with ${setup} data directories.${worse}`;
    return [problem("broker-down", `Broker ${id} is down.`, fix)];
  }
  return [advertised, ...otherListeners].flatMap((port) => {
    if (port?.isBusy === true)
      return warning(
        "broker-busy",
        `Broker ${id} at ${formatAddress(port.address)} is busy: it responds, but only after a delay.`,
        "Do not restart it, because that adds to the other brokers' load. If this lasts, check its server's CPU " +
          'with "top", and limit the clients with quotas or add brokers (docs/operate/sizing.md).',
      );
    if (port?.error === undefined) return [];
    const { address, error } = port;
    if (error === "ERR_NOT_A_BROKER" && isDemoted(cluster, id)) return [];
    if (port.isHung === true)
      return problem(
        "advertised-unreachable",
        `Broker ${id} at ${formatAddress(address)} is down: ${HUNG_TEXT}.`,
        hungFix(address),
      );
    // The check of the node's own addresses reports these.
    const isReported = own?.settings?.advertised.some(
      (at) => at.error !== undefined && sameAddress(at.address, address),
    );
    if (isReported === true && own?.settings?.listeners.some((at) => at.error === undefined) === true) return [];
    const otherNetwork = port === advertised ? "" : "If that listener is meant for another network, this is expected. ";
    return (port === advertised ? problem : warning)(
      "advertised-unreachable",
      `Broker ${id} advertises ${formatAddress(address)}, which cannot be reached from here: ${portErrorText(error)}.`,
      otherNetwork +
        portFix(
          address,
          error,
          "If it has just stopped, start it. Otherwise correct its advertised.listeners and restart it.",
        ),
    );
  });
}

function checkController({ nodes }: Facts, { brokers, topics, controllerId, registry }: ClusterFacts): Finding[] {
  if (brokers.length === 0 && registry !== undefined) {
    const fix = "Start the brokers. If they run, use the chroot path of their zookeeper.connect.";
    const expectsBrokers = nodes.length === 0 || nodes.some(({ broker }) => broker !== undefined);
    return [(expectsBrokers ? problem : warning)("no-brokers", "No broker is registered in ZooKeeper.", fix)];
  }
  if (topics === undefined || controllerId !== undefined) return [];
  const fix = "The brokers elect one as soon as ZooKeeper has a quorum. If it has one, read the brokers' logs.";
  return [problem("no-controller", "The cluster has no controller.", fix)];
}

export function checkPartitions({ cluster }: Facts): Finding[] {
  const topics = cluster?.topics ?? [];
  type Test = (partition: TopicFacts["partitions"][number], topic: TopicFacts) => boolean;
  const hasForeignLeader: Test = ({ index, leader, replicas }, { unserved = [] }) =>
    unserved.includes(index) && !replicas.includes(leader);
  const isUnserved: Test = (partition, topic) =>
    topic.unserved?.includes(partition.index) === true && !hasForeignLeader(partition, topic);
  const isBelowMinimum: Test = (partition, { minInsyncReplicas }) => refusesWrites(partition, minInsyncReplicas);
  const report = (code: string, what: string, holds: Test): Finding[] => {
    const names = usersFirst(partitionsWhere(topics, holds));
    if (names.length === 0) return [];
    const needed = topics.flatMap((topic) =>
      topic.partitions.filter((one) => holds(one, topic)).flatMap(neededBrokers),
    );
    const missing = [...new Set(needed)].toSorted((a, b) => a - b);
    const mayRun = (id: number): boolean =>
      cluster?.brokers.some((broker) => broker.id === id && brokerHealth(broker, cluster) !== "down") === true;
    const running = missing.filter((id) => isDemoted(cluster, id) || mayRun(id));
    const stopped = missing.filter((id) => !running.includes(id));
    const named = (ids: number[]): string => `${ids.length === 1 ? "broker" : "brokers"} ${ids.join(", ")}`;
    const full = running.filter((id) => cluster?.brokers.some((broker) => broker.id === id && isFull(broker)));
    const hangs = (id: number): boolean =>
      cluster?.brokers.some((broker) => broker.id === id && (broker.advertised ?? broker.presumed)?.isHung === true) ===
      true;
    const start = stopped.some(hangs) ? "Start or restart" : "Start";
    const fix =
      (full.length > 0 ? `Free disk space on ${named(full)}. ` : "") +
      (stopped.length > 0 ? `${start} ${named(stopped)}. ` : `Wait for ${named(running)}, which can be reached. `) +
      "A broker that has just started, or receives a partition, needs time to catch up; if it does not, run the doctor on its server.";
    const canRecover = (holds === isOffline || holds === isUnserved) && stopped.length > 0 && !cluster?.kraft;
    const ifLost = canRecover ? ` If the data is lost for good, run "odradek recover --lost ${stopped.join()}".` : "";
    const readLog = holds === isUnserved ? "The leader's log gives the cause, and what to do. " : "";
    const waitsForNobody = holds === isUnserved && missing.length === 0;
    const advice = waitsForNobody ? readLog.trim() : readLog + fix + ifLost;
    return [problem(code, `${counted(names.length, "partition")} ${what}: ${someOf(names)}.`, advice)];
  };
  return [
    ...report("offline-partitions", "without a leader", isOffline),
    ...report(
      "unserved-partitions",
      "whose leader refuses to serve, as it does while it waits for records that it has lost, or after an edit in ZooKeeper",
      isUnserved,
    ),
    ...reportForeignLeaders(usersFirst(partitionsWhere(topics, hasForeignLeader))),
    ...report("below-min-isr", "below min.insync.replicas, where writes with acks=all fail", isBelowMinimum),
    ...report(
      "under-replicated",
      "under-replicated",
      (partition, topic) =>
        isUnderReplicated(partition) &&
        ![isOffline, isBelowMinimum, hasForeignLeader].some((isWorse) => isWorse(partition, topic)),
    ),
  ];
}

function reportForeignLeaders(names: readonly string[]): Finding[] {
  if (names.length === 0) return [];
  return [
    problem(
      "unserved-partitions",
      `${counted(names.length, "partition")} whose leader is not a replica, after an edit in ZooKeeper: ${someOf(names)}.`,
      "In each partition's state znode, name a replica in leader and isr, and raise leader_epoch. Then delete /controller.",
    ),
  ];
}
