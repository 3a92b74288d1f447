import { splitList } from "../../../kafka/config/listeners.ts";
import type { Endpoint } from "../../../kafka/protocol/endpoint.ts";
import { usesSasl } from "../../../kafka/protocol/security-protocol.ts";
import type { Properties } from "../../../lib/java/properties.ts";
import { isLoopback } from "../../../lib/network/address.ts";
import { ADOPTED_SERVICES, type AdoptedService } from "../cluster-file/spec.ts";
import { listenersOf } from "../node-files/settings.ts";
import type { Release, ServerDirectory } from "../survey/facts.ts";
import type { Launch } from "../survey/launch.ts";
import { serverLinesOf } from "../survey/setup.ts";

/** A server that was set up by hand, as plain data, and what follows from its settings. */

export type Starter =
  | {
      readonly kind: "unit";
      readonly name: string;
      /** The unit's file and its drop-ins. */
      readonly files: readonly string[];
      readonly hasPrivateTmp: boolean;
      /** The services that start this unit when they start. */
      readonly dependents: readonly string[];
      /** Those of them that run, and that a stop of this unit may therefore stop. */
      readonly runningDependents?: readonly string[];
      /** A JVM that runs the service although the unit is stopped. */
      readonly strayPid: number | undefined;
    }
  /** Started from a shell. The launch is that of a unit that would do the same. */
  | { readonly kind: "shell"; readonly pid: number; readonly directory: string }
  /** Started in a way that can't be copied to a unit, such as by supervisord. */
  | { readonly kind: "other"; readonly pid: number }
  | { readonly kind: "container" };

export interface FoundService {
  readonly starter: Starter;
  readonly launch: Launch;
  /** Empty if the launch has no settings file. */
  readonly properties: Properties;
}

export interface FoundDirectory extends Pick<ServerDirectory, "path" | "exists" | "entries" | "space"> {
  /** With all links resolved. */
  readonly real: string;
  /** Whether a file system is mounted on it or below it. */
  readonly hasMount: boolean;
  /** This and the rest are known only if it has to move. */
  readonly bytes: number | undefined;
  /** A relative link in it that leads outside, and that a move would break. */
  readonly outwardLink?: string | undefined;
  /** A snapshot or an open log file is gone, as after the system has cleaned /tmp. Only the running service has its data. */
  readonly hasLostFiles?: boolean;
  /** A directory above it keeps other users out. */
  readonly isPrivate?: boolean;
}

/** A part of the installation's path that a service's user can change. */
export interface ExposedPath {
  readonly path: string;
  readonly isLink: boolean;
  /** Every user may write in it. */
  readonly isPublic?: boolean;
  readonly user: string;
  readonly group: string;
}

export interface FoundServer {
  readonly sshHost: string;
  readonly glibc: string | undefined;
  readonly hasSelinux: boolean;
  readonly install: string | undefined;
  /** Undefined unless `install` holds Apache's download or Odradek. */
  readonly release: Release | undefined;
  readonly broker: FoundService | undefined;
  readonly member: FoundService | undefined;
  /** From meta.properties, which also has an id that was generated. */
  readonly storedBrokerId: number | undefined;
  readonly myId: number | undefined;
  /** Those in use, and those to which they would move. */
  readonly directories: readonly FoundDirectory[];
  readonly exposed: readonly ExposedPath[];
}

export const MAIN_CLASSES = {
  kafka: "kafka.Kafka",
  zookeeper: "org.apache.zookeeper.server.quorum.QuorumPeerMain",
} as const;

export type NamedService = FoundService & { readonly service: AdoptedService };

/** The broker first. */
export function servicesFoundOn({ broker, member }: FoundServer): NamedService[] {
  return ADOPTED_SERVICES.toSorted().flatMap((service) => {
    const found = service === "kafka" ? broker : member;
    return found === undefined ? [] : { ...found, service };
  });
}

export function settingIn(service: FoundService | undefined, key: string): string | undefined {
  return service?.properties.get(key)?.value.trim();
}

export function logDirsOf({ broker }: FoundServer): string[] {
  return splitList(settingIn(broker, "log.dirs") ?? settingIn(broker, "log.dir") ?? "/tmp/kafka-logs");
}

export function chrootOf({ broker }: FoundServer): string {
  return /\/.*/.exec(settingIn(broker, "zookeeper.connect") ?? "")?.[0] ?? "/";
}

export function clientPortOf({ member, myId }: FoundServer): number | undefined {
  const port =
    settingIn(member, "clientPort") ?? /;(?:.*:)?(\d+)$/.exec(settingIn(member, `server.${myId}`) ?? "")?.[1];
  return port === undefined ? undefined : Number(port);
}

export function brokerIdOf({ broker, storedBrokerId }: FoundServer): number {
  return storedBrokerId ?? Number(settingIn(broker, "broker.id") ?? -1);
}

/** A standalone member needs no myid. */
export function memberIdOf(server: FoundServer): number {
  return server.myId ?? Math.max(1, brokerIdOf(server));
}

/** A member's myid minus its host's id, as the servers with both services have it. */
export function idOffsetOf(all: readonly FoundServer[]): number {
  const both = all.find(hasBothServices);
  return both === undefined ? 0 : memberIdOf(both) - brokerIdOf(both);
}

export function hasBothServices({ broker, member }: FoundServer): boolean {
  return broker !== undefined && member !== undefined;
}

export function nodeIdOf(server: FoundServer, all: readonly FoundServer[]): number {
  return server.broker === undefined ? memberIdOf(server) - idOffsetOf(all) : brokerIdOf(server);
}

/** The listener on which deploy checks the broker. The brokers' own comes first, since ACLs hide least from their login. */
export function checkedListener({ broker }: FoundServer): Pick<Endpoint, "host" | "port"> | undefined {
  const listeners = broker === undefined ? [] : listenersOf(broker.properties);
  if (listeners.length === 0)
    return { host: settingIn(broker, "host.name") ?? "", port: Number(settingIn(broker, "port") ?? 9092) };
  const name =
    settingIn(broker, "inter.broker.listener.name") ??
    settingIn(broker, "security.inter.broker.protocol") ??
    "PLAINTEXT";
  const plaintext = listeners.filter(({ securityProtocol }) => securityProtocol === "PLAINTEXT");
  const usable = [...plaintext, ...listeners.filter(({ securityProtocol }) => usesSasl(securityProtocol))];
  return usable.find(({ listenerName }) => listenerName === name.toUpperCase()) ?? plaintext[0];
}

/** The members' name for the server comes first, because deploy writes it in their server.N lines. */
export function addressOf(server: FoundServer, all: readonly FoundServer[]): string {
  const lines = all.flatMap(({ member }) => serverLinesOf(member?.properties)).filter(({ id }) => id === server.myId);
  const isReachable = (host: string): boolean =>
    !["", "0.0.0.0", "::"].includes(host) && (all.length === 1 || !isLoopback(host));
  return (
    [...lines.map(({ address }) => address), checkedListener(server)?.host ?? ""].find(isReachable) ?? server.sshHost
  );
}
