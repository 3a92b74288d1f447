import { formatAddress, isLoopback, sameAddress } from "../../lib/network/address.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import { hungFix, portFix, problem, RENEW_FIRST, warning, type Finding } from "../finding.ts";
import type { ClusterFacts } from "../health/facts.ts";
import { HUNG_TEXT, portErrorText } from "../health/wording.ts";
import { isDemoted } from "./check-broker-faults.ts";
import type { Facts, NodeFacts } from "./facts.ts";

/** Whether the addresses in a node's files can work. */
export function checkAddresses({ nodes, cluster }: Facts): Finding[] {
  return nodes.flatMap((node) => [...checkMember(node), ...checkListeners(node, cluster), ...checkConnect(node)]);
}

function checkMember({ member }: NodeFacts): Finding[] {
  const client = member?.settings?.client;
  if (member?.settings === undefined || client === undefined) return [];
  if (!client.isOwn) {
    const message = `The member's client address ${formatAddress(client)} is not an address of this machine.`;
    return [problem("foreign-listener", message, `Correct or remove clientPortAddress in ${member.file}.`)];
  }
  if (member.settings.state?.kind !== "silent") return [];
  if (member.settings.state.isHung)
    return [
      problem("port-taken", `A process holds the member's client port ${client.port}: ${HUNG_TEXT}.`, hungFix(client)),
    ];
  const message = `The member's client port ${client.port} is open, but no member responds on it.`;
  const hasExpired = member.security?.certificates.some(({ remainingMs }) => remainingMs < 0) === true;
  return [problem("port-taken", message, hasExpired ? RENEW_FIRST : portFix(client, "ERR_NOT_A_MEMBER", ""))];
}

function checkListeners({ broker, member }: NodeFacts, cluster: ClusterFacts | undefined): Finding[] {
  if (broker?.settings === undefined) return [];
  const { file } = broker;
  const { id, listeners, advertised, metrics } = broker.settings;
  const foreign = listeners.filter(({ isOwn }) => !isOwn);
  if (foreign.length > 0)
    return foreign.map(({ address }) =>
      problem(
        "foreign-listener",
        `listeners has ${formatAddress(address)}, which is not an address of this machine.`,
        `In ${file}, put this machine's own address into listeners ("hostname -I" shows it). A public address that ` +
          "is forwarded to this machine belongs in advertised.listeners.",
      ),
    );
  const findings: Finding[] = [];
  const isListening = listeners.some(({ error }) => error === undefined);
  const others = cluster?.brokers.filter((other) => other.id !== id) ?? [];
  const hasOtherMachines =
    member?.settings?.servers.some(({ isOwn }) => !isOwn) === true ||
    others.some((other) => other.advertised !== undefined && !isLoopback(other.advertised.address.host));
  const useOwnAddress = `Set advertised.listeners in ${file} to an address of this machine that clients and other brokers can reach`;
  for (const { address, error } of advertised) {
    const shown = `The broker advertises ${formatAddress(address)}`;
    const holder = others.find((other) => other.advertised && sameAddress(other.advertised.address, address));
    if (holder !== undefined)
      findings.push(problem("address-in-use", `${shown}, as broker ${holder.id} does.`, `${useOwnAddress}.`));
    else if (isLoopback(address.host) && hasOtherMachines && advertised.every((at) => isLoopback(at.address.host)))
      findings.push(
        problem(
          "advertised-loopback",
          `${shown}, which the other servers cannot reach.`,
          `${useOwnAddress}, make listeners cover that address, and restart the broker.`,
        ),
      );
    else if (error !== undefined && (isListening || error === "ENOTFOUND"))
      findings.push(
        problem(
          "advertised-unreachable",
          `${shown}, which cannot be reached from here: ${portErrorText(error)}.`,
          `${useOwnAddress}, and restart the broker. ${portFix(address, error, "")}`.trim(),
        ),
      );
  }
  for (const { address, error, isHung } of isDemoted(cluster, id) ? [] : (cluster?.bootstrap ?? [])) {
    if (error === "ERR_NOT_A_BROKER" && listeners.some((own) => sameAddress(own.address, address)))
      findings.push(
        problem(
          "port-taken",
          isHung === true
            ? `A process holds the broker's port ${address.port}: ${HUNG_TEXT}.`
            : `The broker's port ${address.port} is open, but no broker responds on it.`,
          "A broker serves no client until the controller has reached it, and logs that. Otherwise: " +
            (isHung === true ? hungFix(address) : portFix(address, error, "")),
        ),
      );
  }
  if (isListening && metrics?.error !== undefined)
    findings.push(
      warning(
        "metrics-unreachable",
        `The metrics port ${formatAddress(metrics.address)} cannot be reached: ${portErrorText(metrics.error)}.`,
        portFix(metrics.address, metrics.error, "Restart the broker to apply odradek.metrics.port."),
      ),
    );
  return findings;
}

function checkConnect({ broker, member }: NodeFacts): Finding[] {
  if (broker?.settings === undefined || member?.settings?.client === undefined) return [];
  const { servers, client } = member.settings;
  const connect = parseConnectString(broker.settings.zookeeperConnect);
  if (connect.servers.length > 1 || servers.length < 2) return [];
  const all = servers.map(({ host, clientPort }) => formatAddress({ host, port: clientPort ?? client.port }));
  const value = new Set(all).size === all.length ? `${all.join(",")}${connect.chroot}` : "HOST:PORT,HOST:PORT,...";
  return [
    warning(
      "single-member-connect",
      `zookeeper.connect in ${broker.file} names one of ${servers.length} members, so the broker fails with that member.`,
      `Set zookeeper.connect=${value} and restart the broker.`,
    ),
  ];
}
