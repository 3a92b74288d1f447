import { must } from "../../../lib/assert.ts";
import type { AdoptedService, PathsSpec } from "../cluster-file/spec.ts";
import { serverLinesOf } from "../survey/setup.ts";
import { originalOf } from "./by-hand.ts";
import {
  addressOf,
  checkedListener,
  chrootOf,
  clientPortOf,
  hasBothServices,
  idOffsetOf,
  nodeIdOf,
  type FoundServer,
  type FoundService,
} from "./found.ts";
import { INSTALLATION, pathsAfter, relocationOf } from "./moves.ts";
import type { Original } from "./original.ts";

/** Describes existing servers in the terms of a cluster file. A directory that must move has its future path. */

export interface DescribedHost {
  readonly id: number;
  readonly address: string;
  readonly sshHost: string;
  readonly kafka: Original | undefined;
  readonly zookeeper: Original | undefined;
}

export interface Description {
  readonly hosts: readonly DescribedHost[];
  readonly zookeeperIdOffset: number;
  readonly user: string;
  readonly paths: Omit<PathsSpec, "controllerData">;
  readonly ports: Readonly<Record<"kafka" | "zookeeper" | "quorum" | "election", number>>;
}

/** What a cluster file sets once for all hosts. The keys are the names that messages use. */
export interface SharedValues {
  readonly "the brokers' port": number | undefined;
  readonly "the brokers' user": string | undefined;
  readonly [INSTALLATION]: string | undefined;
  readonly "log.dirs": string | undefined;
  readonly "the chroot": string | undefined;
  readonly clientPort: number | undefined;
  readonly "the quorum port": number | undefined;
  readonly "the election port": number | undefined;
  readonly dataDir: string | undefined;
  readonly dataLogDir: string | undefined;
}

export function sharedValuesOn(server: FoundServer): SharedValues {
  const { broker, member, myId } = server;
  const relocation = relocationOf(server);
  const ownLine = serverLinesOf(member?.properties).find(({ id }) => id === myId);
  const [dataDir] = pathsAfter(relocation, "dataDir");
  return {
    "the brokers' port": broker && checkedListener(server)?.port,
    "the brokers' user": broker?.launch.user,
    [INSTALLATION]: pathsAfter(relocation, INSTALLATION)[0],
    "log.dirs": broker && pathsAfter(relocation, "log.dirs").join(),
    "the chroot": broker && chrootOf(server),
    clientPort: clientPortOf(server),
    "the quorum port": member && Number(ownLine?.quorum ?? 2888),
    "the election port": member && Number(ownLine?.election ?? 3888),
    dataDir,
    dataLogDir: pathsAfter(relocation, "dataLogDir")[0] ?? dataDir,
  };
}

/** Only for servers that `judgeAdoption` finds describable. */
export function describeCluster(servers: readonly FoundServer[]): Description {
  const first = must(servers.find(hasBothServices), "a member beside a broker");
  const values = sharedValuesOn(first);
  const shared = <Name extends keyof SharedValues>(name: Name): NonNullable<SharedValues[Name]> =>
    must(values[name] ?? undefined, name);
  const hosts = servers.map((server) => describeHost(server, servers, shared("the brokers' port")));
  return {
    hosts: hosts.toSorted((a, b) => a.id - b.id),
    zookeeperIdOffset: idOffsetOf(servers),
    user: shared("the brokers' user"),
    paths: {
      install: shared(INSTALLATION),
      logDirs: shared("log.dirs").split(","),
      zookeeperData: shared("dataDir"),
      zookeeperLog: shared("dataLogDir"),
      chroot: shared("the chroot"),
    },
    ports: {
      kafka: shared("the brokers' port"),
      zookeeper: shared("clientPort"),
      quorum: shared("the quorum port"),
      election: shared("the election port"),
    },
  };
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
    id: nodeIdOf(server, all),
    address,
    sshHost,
    kafka: broker && describe("kafka", broker),
    zookeeper: member && describe("zookeeper", member),
  };
}
