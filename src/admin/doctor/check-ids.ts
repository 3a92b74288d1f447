import { freshCommand } from "../../kafka/config/meta-properties.ts";
import { formatAddress, sameAddress } from "../../lib/network/address.ts";
import { RETIRE_COMMAND } from "../../lib/network/replacement-order.ts";
import { maxOf } from "../../lib/collections/lists.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { problem, warning, type Finding } from "../finding.ts";
import { isUp, type ClusterFacts, type ServerLine } from "../health/facts.ts";
import type { Facts, NodeFacts } from "./facts.ts";

export function checkIds({ nodes, cluster }: Facts): Finding[] {
  return nodes.flatMap((node) => [
    ...checkMyId(node),
    ...checkServerLines(node, cluster),
    ...checkOwners(node, cluster),
    ...checkRegistration(node, cluster),
  ]);
}

function checkMyId({ member }: NodeFacts): Finding[] {
  if (member?.settings === undefined) return [];
  const { myId, dataDir, servers, listensOnAll } = member.settings;
  const line = servers.find(({ id }) => id === myId);
  if (line === undefined || line.isOwn) return [];
  const message = `${dataDir}/myid contains ${myId}, but server.${myId} is ${line.host}, which is not an address of this machine.`;
  const own = servers.find(({ isOwn }) => isOwn);
  if (own !== undefined) {
    const command = `echo ${own.id} > ${shellWord(`${dataDir}/myid`)}`;
    return [problem("wrong-myid", message, `This machine is server.${own.id}. Restart the member after:`, command)];
  }
  if (listensOnAll) return [];
  const fix =
    `Put this machine's address into server.${myId} on every server. If ${line.host} is a public address that is ` +
    `forwarded to this machine, add quorumListenOnAllIPs=true to ${member.file} instead.`;
  return [problem("foreign-server-line", message, fix)];
}

function checkServerLines({ member }: NodeFacts, cluster: ClusterFacts | undefined): Finding[] {
  if (member?.settings === undefined || cluster === undefined || cluster.ensemble.length === 0) return [];
  // Hosts are not compared: a file may hold 0.0.0.0 for its own member, or a name for an address.
  const describe = (lines: readonly ServerLine[]): string =>
    lines.map(({ id }) => `server.${id}`).join(", ") || "no ensemble";
  const [own, running] = [describe(member.settings.servers), describe(cluster.ensemble)];
  if (own === running) return [];
  return [
    warning(
      "ensemble-differs",
      `${member.file} lists ${own}, but a running member has ${running}.`,
      "Use the same server lines on every server, and restart the members one at a time, the leader last.",
    ),
  ];
}

function emptying({ directory, hasProgram = false }: NodeFacts): string {
  return directory === undefined
    ? "stop the broker and empty its log.dirs"
    : `stop this node and delete its data with "${freshCommand(directory, hasProgram)}"`;
}

function checkOwners(node: NodeFacts, cluster: ClusterFacts | undefined): Finding[] {
  if (node.broker?.settings === undefined) return [];
  const { id, owners } = node.broker.settings;

  return owners.flatMap(({ directory, brokerId, clusterId }) => {
    if (brokerId !== id)
      return problem(
        "foreign-log-directory",
        `This is broker ${id}, but ${directory} holds the data of broker ${brokerId}.`,
        `If the directory was copied from another server, ${emptying(node)}. Otherwise set broker.id=${brokerId}.`,
      );
    const registry = cluster?.registry;
    if (clusterId === undefined || registry === undefined || registry.clusterId === clusterId) return [];
    const found = registry.clusterId === undefined ? "no cluster" : `cluster ${registry.clusterId}`;
    return problem(
      "other-cluster",
      `${directory} belongs to cluster ${clusterId}, but zookeeper.connect leads to ${found}.`,
      "Correct zookeeper.connect and its chroot path, or stop the other cluster if it holds this one's ports. " +
        "If ZooKeeper has lost its data, restore its dataDir and " +
        `dataLogDir from a backup, or rebuild it with "odradek recover". Only if these records are not needed, ${emptying(node)}.`,
    );
  });
}

function checkRegistration(node: NodeFacts, cluster: ClusterFacts | undefined): Finding[] {
  if (node.broker?.settings === undefined || cluster === undefined) return [];
  const { id, advertised, listeners, owners } = node.broker.settings;
  const holder = cluster.brokers.find((broker) => broker.id === id);
  if (holder?.advertised === undefined || !isUp(holder)) return [];
  const { address } = holder.advertised;
  if ([...advertised, ...listeners].some((own) => own.address.port === 0 || sameAddress(own.address, address)))
    return [];
  const unused = maxOf(cluster.brokers.map((broker) => broker.id)) + 1;
  return [
    problem(
      "broker-id-in-use",
      `broker.id is ${id}, but broker ${id} runs at ${formatAddress(address)}, which ${node.broker.file} does not name.`,
      (owners.some(({ brokerId }) => brokerId === id)
        ? `This server has data of broker ${id}. If the other one has that id by mistake, stop it, and start this one. `
        : "") +
        `If that is another server, set an unused id here, such as broker.id=${unused}` +
        `${owners.length > 0 ? `, then ${emptying(node)}` : ""}. If it is this broker, restart it to apply the file. ` +
        `If one of the two servers has replaced the other, keep the id, and retire the old one: "${RETIRE_COMMAND}".`,
    ),
  ];
}
