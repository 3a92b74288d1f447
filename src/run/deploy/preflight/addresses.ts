import { isIP } from "node:net";
import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { isLoopback } from "../../../lib/network/address.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { controllersOf, membersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import { formerAddresses, hasMoved } from "../identity/addresses.ts";
import { haveAllMoved, identify } from "../identity/identify.ts";
import { emptyDirectories, storedId } from "../identity/stored-data.ts";
import { bindsOwnAddress } from "../node-files/settings.ts";
import { differingIds, ensembleOf, hasEnoughData, sizeOf } from "../plan/ensemble.ts";
import { uncertifiedServices } from "../security/new-names.ts";
import { isRunning, isServing, unitOf, type SiteFacts, type Visit } from "../survey/facts.ts";
import { addressesOf, isOwnHost } from "../survey/names.ts";
import { on, servicesOf, type Server } from "./servers.ts";

/** The checks of the nodes' addresses and names, and of changes to them. */

/** Whether the nodes' names, as this server resolves them, let the nodes reach each other. */
export function checkNames(spec: ClusterSpec, survey: SiteFacts, server: Server): Finding[] {
  const { node, facts } = server;
  const visit = survey.servers.find((one) => one.facts === facts);
  const isWorking =
    visit !== undefined && identify(survey, visit).kind === "member" && isRunning(survey.cluster, visit, "kafka");
  const binds = bindsOwnAddress(spec, node);
  const names = spec.nodes
    .filter((other) => other !== node || binds)
    .map(({ address }) => address)
    .filter((name) => isIP(name) === 0 && !isLoopback(name));
  const onLoopback = names.flatMap((name) => {
    const [address = name] = addressesOf(facts, name);
    if (!isLoopback(address)) return [];
    const effect = name === node.address ? "no other machine can reach the node" : "it can't reach that node";
    return (isWorking || spec.nodes.length === 1 ? warning : problem)(
      "name-on-loopback",
      `${name} resolves to the loopback address ${address} on this server, so ${effect}.`,
      `In its /etc/hosts, give the line "${address} ${name}" the address of ${name} in the network.`,
    );
  });
  return [...onLoopback, ...(binds && visit !== undefined ? checkOwnAddress(spec, server, hasMoved(visit)) : [])];
}

/** On a clone, the name may still lead to the original. A moved server is stopped first, so a roll-back would not start it. */
function checkOwnAddress({ file }: ClusterSpec, { node: { address }, facts }: Server, isMoved: boolean): Finding[] {
  const [resolved] = facts.addressesByName?.get(address) ?? [];
  if (isOwnHost(facts, address) !== false || (resolved === undefined && !isMoved)) return [];
  return [
    problem(
      "address-not-local",
      `${address}${resolved === undefined ? "" : `, which resolves to ${resolved} there,`} is not one of the server's addresses.`,
      `Correct it in ${file}. For a name, check DNS and /etc/hosts on every server.`,
    ),
  ];
}

export function checkMoves(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  const moves = survey.servers.flatMap((visit) => {
    const identity = identify(survey, visit);
    return identity.kind === "moved" ? `node ${storedId(visit)} from ${identity.from} to ${visit.place.address}` : [];
  });
  const moved = moves.length === 0 ? "A move to new addresses is unfinished." : `Servers have moved: ${someOf(moves)}.`;
  if (controllersOf(spec).length > 1 && haveAllMoved(survey))
    return [
      problem(
        "controllers-moved",
        `${moved} KRaft stores the controllers' addresses in its metadata, so they can't all change at once.`,
        "Give the servers their former addresses, and then replace one at a time.",
      ),
    ];
  const ensemble = ensembleOf(spec, survey);
  const { relocation } = ensemble;
  if (relocation === undefined) return moves.length === 0 ? [] : [warning("server-moved", moved, "")];
  if (!hasEnoughData(survey, ensemble)) return [];
  // A majority of a list that is shorter by two need not have the last write.
  if (relocation.leftBehind.length > 1)
    return [
      problem(
        "members-left-behind",
        `${moved} ${spec.file} lacks ZooKeeper member ${someOf(relocation.leftBehind.map(({ id }) => id))}, and only one can stay behind.`,
        "Add a host with each of these ids. It may be an empty server, and you can remove it afterwards.",
      ),
    ];
  const message =
    `${moved} Clones look the same, and would become a second cluster with the same id. ` +
    "The plan stops all nodes and starts them at the new addresses. Clients get no service until it ends.";
  const backups =
    spec.backup?.remote === undefined ? "" : ` For clones, first remove the section backup from ${spec.file}.`;
  // A single member has no list of addresses, so its start is an ordinary one.
  if (sizeOf(ensemble) === 1) return [warning("cluster-moved", message, backups.trim())];
  return [problem("cluster-moved", message, `If that is what you want, add --allow-downtime.${backups}`)];
}

/** The roll that brings the certificates waits for all nodes, and none can be set up before its end. */
export function checkRenames(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  const { servers, departed, cluster } = survey;
  const renamed = servers.filter((visit) => uncertifiedServices(spec, visit).length > 0);
  const isUp = cluster.brokers.size > 0 || servers.some(({ place }) => isServing(cluster, place));
  if (renamed.length === 0 || !isUp) return [];
  const isWhole = (visit: Visit): boolean => {
    const { place, facts } = visit;
    if (facts === undefined || !["member", "renamed"].includes(identify(survey, visit).kind)) return false;
    const services = spec.nodes.filter(({ id }) => id === place.id).flatMap(servicesOf);
    return services.every((one) => unitOf(facts, one).isLoaded && emptyDirectories(facts, one).length === 0);
  };
  const changesMembers = differingIds(ensembleOf(spec, survey).members, membersOf(spec)).length > 0;
  if (departed.length === 0 && !changesMembers && servers.every(isWhole)) return [];
  return renamed.flatMap((visit) =>
    on(visit.place, [
      problem(
        "rename-and-hosts",
        "its new name needs new certificates, which can't be rolled out while a node joins, leaves, is skipped or lacks its data.",
        `Deploy with "address: ${formerAddresses(visit).formerNames[0]}" first, and then change only the names.`,
      ),
    ]),
  );
}
