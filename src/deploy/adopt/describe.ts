import { posix } from "node:path";
import { splitList } from "../../kafka/config/listeners.ts";
import type { Endpoint } from "../../kafka/protocol/endpoint.ts";
import { usesSasl } from "../../kafka/protocol/security-protocol.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import type { Properties } from "../../lib/java/properties.ts";
import { isLoopback } from "../../lib/network/address.ts";
import { ID_MAX, isFitPath } from "../cluster-file/schema.ts";
import type { AdoptedService, PathsSpec } from "../cluster-file/spec.ts";
import { listenersOf } from "../node-files/settings.ts";
import type { Release } from "../survey/facts.ts";
import type { Launch } from "../survey/launch.ts";
import { serverLinesOf } from "../survey/setup.ts";
import { originalOf } from "./by-hand.ts";
import type { Original } from "./original.ts";
import type { Printable } from "../../lib/text/printable.ts";

/** Describes existing servers in the terms of a cluster file, or says why no cluster file can. It does no I/O. */

export interface FoundService {
  readonly launch: Launch;
  readonly properties: Properties;
}

export interface FoundServer {
  readonly sshHost: string;
  readonly install: string;
  readonly release: Release;
  readonly broker: FoundService;
  readonly member: FoundService | undefined;
  /** From meta.properties, which also has an id that was generated. */
  readonly storedBrokerId: number | undefined;
  readonly myId: number | undefined;
}

export interface DescribedHost {
  readonly id: number;
  readonly address: string;
  readonly sshHost: string;
  readonly kafka: Original;
  readonly zookeeper: Original | undefined;
}

export interface Description {
  readonly hosts: readonly DescribedHost[];
  readonly zookeeperIdOffset: number;
  readonly user: string;
  readonly paths: Omit<PathsSpec, "controllerData">;
  readonly ports: Readonly<Record<"kafka" | "zookeeper" | "quorum" | "election", number>>;
}

export function refusal(message: Printable): OperationalError {
  return new OperationalError("ERR_DEPLOY", message);
}

const BY_HAND = "migrate by hand, as docs/operate/migration.md says";

const settingOf = (service: FoundService | undefined, key: string): string | undefined =>
  service?.properties.get(key)?.value.trim();

/** Throws ERR_DEPLOY. */
export function describeCluster(servers: readonly FoundServer[]): Description {
  if (servers.some(({ broker }) => broker.properties.has("process.roles")))
    throw refusal(
      "the brokers use KRaft, and only a cluster with ZooKeeper can be adopted. Copy the records with backup and restore",
    );
  const members = servers.filter(({ member }) => member !== undefined);
  checkEnsemble(members);
  const ports = {
    kafka: shared(servers, "the brokers' port", (server) => checkedListener(server).port),
    zookeeper: shared(members, "clientPort", clientPortOf),
    quorum: shared(members, "the quorum port", (server) => Number(ownLine(server)?.quorum ?? 2888)),
    election: shared(members, "the election port", (server) => Number(ownLine(server)?.election ?? 3888)),
  };
  const hosts = servers.map((server) => describeHost(server, servers, ports.kafka));
  return {
    hosts: hosts.toSorted((a, b) => a.id - b.id),
    zookeeperIdOffset: idOffsetOf(members),
    user: shared(servers, "the brokers' user", ({ broker }) => broker.launch.user),
    paths: pathsOf(servers, members),
    ports,
  };
}

/** For what a cluster file sets once for all hosts. */
function shared<Value extends string | number>(
  servers: readonly FoundServer[],
  what: string,
  valueOn: (server: FoundServer) => Value,
): Value {
  const values = servers.map(valueOn);
  if (new Set(values).size === 1) return must(values[0], what);
  const each = servers.map(({ sshHost }, index) => `${values[index]} on ${sshHost}`).join(", ");
  throw refusal(`${what} differs: ${each}. A cluster file has one for all hosts, so make them the same, or ${BY_HAND}`);
}

function checkEnsemble(members: readonly FoundServer[]): void {
  const elsewhere = `Deploy runs ZooKeeper on the brokers' servers. If yours has servers of its own, ${BY_HAND}`;
  if (members.length === 0) throw refusal(`none of these servers has zookeeper.service. ${elsewhere}`);
  for (const { sshHost, member } of members) {
    if (settingOf(member, "dynamicConfigFile") !== undefined)
      throw refusal(
        `${sshHost} has dynamicConfigFile. Replace it and reconfigEnabled with server.N lines, and restart the members`,
      );
    const lines = serverLinesOf(member?.properties);
    if (lines.length <= 1 && members.length > 1)
      throw refusal(
        `ZooKeeper on ${sshHost} is in no ensemble with the others. Remove zookeeper.service where the brokers don't use it`,
      );
    for (const { id, address } of lines) {
      const line = `server.${id} (${address})`;
      if (settingOf(member, `server.${id}`)?.includes(":observer") === true)
        throw refusal(`${line} is an observer, and deploy has only voters. Remove it from the ensemble, or ${BY_HAND}`);
      if (lines.length > 1 && !members.some(({ myId }) => myId === id))
        throw refusal(`${sshHost} lists ${line}, which is none of these servers. Add it to --hosts. ${elsewhere}`);
    }
  }
}

function ownLine({ member, myId }: FoundServer): ReturnType<typeof serverLinesOf>[number] | undefined {
  return serverLinesOf(member?.properties).find(({ id }) => id === myId);
}

function clientPortOf({ sshHost, member, myId }: FoundServer): number {
  const port =
    settingOf(member, "clientPort") ?? /;(?:.*:)?(\d+)$/.exec(settingOf(member, `server.${myId}`) ?? "")?.[1];
  if (port === undefined)
    throw refusal(`ZooKeeper on ${sshHost} has no clientPort, where deploy checks it. Add one, or ${BY_HAND}`);
  return Number(port);
}

function brokerIdOf({ sshHost, broker, storedBrokerId }: FoundServer): number {
  const id = storedBrokerId ?? Number(settingOf(broker, "broker.id") ?? -1);
  if (id >= 0 && id <= ID_MAX) return id;
  throw refusal(
    `the broker on ${sshHost} has the id ${id}, and a cluster file has ids from 0 to ${ID_MAX}. To keep it, ${BY_HAND}`,
  );
}

function idOffsetOf(members: readonly FoundServer[]): number {
  // A standalone member needs no myid.
  const ids = members.map((server) => ({
    broker: brokerIdOf(server),
    member: server.myId ?? Math.max(1, brokerIdOf(server)),
  }));
  const [offset = 0, ...others] = new Set(ids.map(({ broker, member }) => member - broker));
  if (others.length === 0) return offset;
  throw refusal(
    `myid must differ from broker.id by the same number on every server, but ` +
      `${ids.map(({ broker, member }) => `broker ${broker} has myid ${member}`).join(", ")}. ` +
      `Stop all members, renumber their myid files and server.N lines, and start them. Or ${BY_HAND}`,
  );
}

/** The listener on which deploy checks the broker. The brokers' own comes first, since ACLs hide least from their login. */
function checkedListener({ sshHost, broker }: FoundServer): Pick<Endpoint, "host" | "port"> {
  const listeners = listenersOf(broker.properties);
  if (listeners.length === 0)
    return { host: settingOf(broker, "host.name") ?? "", port: Number(settingOf(broker, "port") ?? 9092) };
  const name =
    settingOf(broker, "inter.broker.listener.name") ??
    settingOf(broker, "security.inter.broker.protocol") ??
    "PLAINTEXT";
  const plaintext = listeners.filter(({ securityProtocol }) => securityProtocol === "PLAINTEXT");
  const usable = [...plaintext, ...listeners.filter(({ securityProtocol }) => usesSasl(securityProtocol))];
  const found = usable.find(({ listenerName }) => listenerName === name.toUpperCase()) ?? plaintext[0];
  if (found !== undefined) return found;
  throw refusal(
    `the broker on ${sshHost} has no PLAINTEXT listener and no SASL login of its own, so deploy can't check it. ` +
      `Add a PLAINTEXT listener that a firewall limits to the cluster's servers, or ${BY_HAND}`,
  );
}

/** The members' name for the server comes first, because deploy writes it in their server.N lines. */
function addressOf(server: FoundServer, all: readonly FoundServer[]): string {
  const lines = all.flatMap(({ member }) => serverLinesOf(member?.properties)).filter(({ id }) => id === server.myId);
  const isReachable = (host: string): boolean =>
    !["", "0.0.0.0", "::"].includes(host) && (all.length === 1 || !isLoopback(host));
  return (
    [...lines.map(({ address }) => address), checkedListener(server).host ?? ""].find(isReachable) ?? server.sshHost
  );
}

function describeHost(server: FoundServer, all: readonly FoundServer[], kafkaPort: number): DescribedHost {
  const { sshHost, release, broker, member, myId } = server;
  const address = addressOf(server, all);
  const describe = (service: AdoptedService, { launch, properties }: FoundService): Original => {
    const original = originalOf(
      { service, launch, properties, release, myId },
      { address, kafkaPort, hostCount: all.length },
    );
    const options = [original.variables.get("KAFKA_OPTS") ?? "", ...launch.scriptOptions].join(" ").trim();
    return options === ""
      ? original
      : { ...original, variables: new Map(original.variables).set("KAFKA_OPTS", options) };
  };
  return {
    id: brokerIdOf(server),
    address,
    sshHost,
    kafka: describe("kafka", broker),
    zookeeper: member && describe("zookeeper", member),
  };
}

function pathsOf(servers: readonly FoundServer[], members: readonly FoundServer[]): Description["paths"] {
  const logDirsOn = ({ broker }: FoundServer): string =>
    splitList(settingOf(broker, "log.dirs") ?? settingOf(broker, "log.dir") ?? "/tmp/kafka-logs")
      .map((path) => fit("log.dirs", path))
      .join();
  const zookeeperData = shared(members, "dataDir", ({ member }) => fit("dataDir", settingOf(member, "dataDir") ?? ""));
  return {
    install: shared(servers, "the installation directory", ({ install }) => fit("the installation directory", install)),
    logDirs: shared(servers, "log.dirs", logDirsOn).split(","),
    zookeeperData,
    zookeeperLog: shared(members, "dataLogDir", ({ member }) =>
      fit("dataLogDir", settingOf(member, "dataLogDir") ?? zookeeperData),
    ),
    chroot: shared(
      servers,
      "the chroot",
      ({ broker }) => /\/.*/.exec(settingOf(broker, "zookeeper.connect") ?? "")?.[0] ?? "/",
    ),
  };
}

function fit(what: string, path: string): string {
  if (!posix.isAbsolute(path))
    throw refusal(`${what} is the relative path ${path}. Write it out in full in the server's file`);
  if (isFitPath(posix.resolve(path))) return posix.resolve(path);
  throw refusal(
    `${what} is ${path}, which the system empties or deploy's units can't use. One server at a time, stop the services, ` +
      "move it to a directory such as /opt/kafka or /data/kafka, correct the settings and units, and start them",
  );
}
