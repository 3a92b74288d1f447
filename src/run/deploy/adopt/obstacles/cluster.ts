import { ID_MAX } from "../../cluster-file/schema.ts";
import { serverLinesOf } from "../../survey/setup.ts";
import { sharedValuesOn } from "../describe.ts";
import { brokerIdOf, hasBothServices, memberIdOf, nodeIdOf, settingIn, type FoundServer } from "../found.ts";
import { oldProtocolOf } from "../by-hand.ts";
import { allowingFile, byHand, deadEnd, IN_PLACE, type Obstacle } from "./obstacle.ts";

/** The obstacles that show only when the settings of all servers are compared. */
export function clusterObstacles(servers: readonly FoundServer[]): Obstacle[] {
  const members = servers.filter(({ member }) => member !== undefined);
  if (members.length === 0)
    return [deadEnd("None of these servers has ZooKeeper, and deploy runs it on the brokers' servers.", IN_PLACE)];
  if (!members.some(hasBothServices))
    return [
      deadEnd(
        "No server has both ZooKeeper and a broker, so their ids can't be matched.",
        `If a broker is stopped, start it. Otherwise: ${IN_PLACE}`,
      ),
    ];
  return [
    ...members.flatMap((one) => checkEnsemble(one, members)),
    ...checkIds(members.filter(hasBothServices)),
    ...servers.flatMap((one) => checkMemberOnlyId(one, servers)),
    ...checkShared(servers),
    ...checkVersions(servers),
  ];
}

function checkVersions(servers: readonly FoundServer[]): Obstacle[] {
  const old = servers.map(({ release }) => oldProtocolOf(release)).find((protocol) => protocol !== undefined);
  if (old === undefined || servers.length === 1) return [];
  const message = `The brokers run Apache Kafka ${old}, and Odradek can share a cluster only with 2.7.`;
  return [allowingFile(byHand(message, "First upgrade Apache Kafka, and set inter.broker.protocol.version to 2.7."))];
}

function checkEnsemble({ sshHost, member }: FoundServer, members: readonly FoundServer[]): Obstacle[] {
  if (settingIn(member, "dynamicConfigFile") !== undefined) return [];
  const lines = serverLinesOf(member?.properties);
  if (lines.length <= 1 && members.length > 1)
    return [
      byHand(
        `ZooKeeper on ${sshHost} is in no ensemble with the others.`,
        "Remove zookeeper.service where the brokers don't use it.",
      ),
    ];
  return lines.flatMap(({ id, address }) => {
    const line = `server.${id} (${address})`;
    if (settingIn(member, `server.${id}`)?.includes(":observer") === true)
      return byHand(`${line} is an observer, and deploy has only voters.`, "Remove it from the ensemble.");
    if (lines.length === 1 || members.some(({ myId }) => myId === id)) return [];
    return byHand(`ZooKeeper lists ${line}, which is none of these servers.`, "Add it to the hosts.");
  });
}

function checkIds(members: readonly FoundServer[]): Obstacle[] {
  if (new Set(members.map((one) => memberIdOf(one) - brokerIdOf(one))).size === 1) return [];
  const each = members.map((one) => `broker ${brokerIdOf(one)} has myid ${memberIdOf(one)}`).join(", ");
  return [
    byHand(
      `myid must differ from broker.id by the same number on every server, but ${each}.`,
      "Stop all members, renumber their myid files and server.N lines, and start them.",
    ),
  ];
}

function checkMemberOnlyId(server: FoundServer, all: readonly FoundServer[]): Obstacle[] {
  const id = nodeIdOf(server, all);
  const isFree = id >= 0 && id <= ID_MAX && all.every((other) => other === server || nodeIdOf(other, all) !== id);
  if (server.broker !== undefined || isFree) return [];
  return [
    byHand(
      `${server.sshHost} has only ZooKeeper, and its myid would give it the id ${id}, which is taken or out of range.`,
      "Stop all members, give it another number in its myid file and in the server.N lines, and start them.",
    ),
  ];
}

function checkShared(servers: readonly FoundServer[]): Obstacle[] {
  const all = servers.flatMap((server) =>
    Object.entries({ ...sharedValuesOn(server) }).map(([name, value]) => ({ name, value, host: server.sshHost })),
  );
  return [...new Set(all.map(({ name }) => name))].flatMap((name) => {
    const found = all.filter((one) => one.name === name && one.value !== undefined);
    if (new Set(found.map(({ value }) => value)).size <= 1) return [];
    const each = found.map(({ value, host }) => `${value} on ${host}`).join(", ");
    return byHand(`${name} differs: ${each}.`, "A cluster file has one for all hosts, so make them the same.");
  });
}
