import { AUTHORITY_FILE, NODE_IDENTITY_FILE, SECRETS_FILE, SECURE_LISTENER } from "../node/security/settings.ts";
import {
  brokerServices,
  FURTHER_BROKERS,
  isBroker,
  isFurther,
  listenerNames,
  numberOf,
} from "./cluster-file/brokers.ts";
import { CONTROLLER, type BaseService, type ClusterSpec, type Service } from "./cluster-file/spec.ts";
import { PAGES } from "../packaging/pages.ts";

/** What the deployer keeps on a server besides the guide's files. */

/** In the order in which they start. */
export const SERVICES: readonly BaseService[] = ["zookeeper", CONTROLLER, "kafka"];
export const ALL_SERVICES: readonly Service[] = [...SERVICES, ...FURTHER_BROKERS];

/** The services that any server may have, and the further brokers among these. */
export function servicesWith(services: Iterable<Service>): Service[] {
  const given = new Set(services);
  return [...SERVICES, ...FURTHER_BROKERS.filter((service) => given.has(service))];
}

/** Holds `ENGINE VERSION FINGERPRINT` of the installed programs. */
export const RELEASE_FILE = ".release";

/**
 * The entries of the installation directory that belong to a release, of either engine. Nothing else there is ever
 * moved or deleted by an upgrade, because the data is beside them.
 */
export const PROGRAM_ENTRIES: readonly string[] = [
  "bin",
  "dist",
  "docs",
  "libs",
  "licenses",
  "node_modules",
  "runtime",
  "site-docs",
  "systemd",
  "LICENSE",
  "NOTICE",
  "package.json",
  ...PAGES,
];

/** Held by every script that changes a server, since one may outlive the run that started it. */
export const STEP_LOCK = "/run/odradek-step.lock";
/** A step may wait for two units to stop. */
export const STEP_SECONDS_MAX = 900;

/** The most that is read of a file on a server. */
export const FILE_BYTES_MAX = 1024 * 1024;

/** Not one of the `SERVICES`: it holds no data, and follows the broker's unit. */
export const REGISTRY_UNIT = "odradek-registry";
export const REGISTRY_UNIT_PATH = `/etc/systemd/system/${REGISTRY_UNIT}.service`;

/** Under Apache's engine, the registry's copy of Odradek is in a folder here that is named by its fingerprint. */
export function registryHome({ paths }: ClusterSpec): string {
  return `${paths.install}/.registry`;
}

export const BACKUP_UNIT = "odradek-backup";
export const BACKUP_TIMER = `${BACKUP_UNIT}.timer`;
export const BACKUP_SERVICE_PATH = `/etc/systemd/system/${BACKUP_UNIT}.service`;
export const BACKUP_TIMER_PATH = `/etc/systemd/system/${BACKUP_TIMER}`;
/** Tells deploy's service from one that an operator has given the same name. */
export const BACKUP_UNIT_MARK = "# Written by odradek deploy, from the section backup of the cluster file.";

/** As `registryHome`, for the backup timer's copy of Odradek. */
export function backupHome({ paths }: ClusterSpec): string {
  return `${paths.install}/.backup-programs`;
}

export function rcloneConfigPath({ paths }: ClusterSpec): string {
  return `${paths.install}/config/backup-rclone.conf`;
}

export const STANDBY_UNIT = "odradek-standby";
export const STANDBY_UNIT_PATH = `/etc/systemd/system/${STANDBY_UNIT}.service`;
export const STANDBY_UNIT_MARK = "# Written by odradek deploy, from the section standby of the cluster file.";

/** Holds the files with which a standby's follower logs in to the source. */
export function sourceLoginDirectory({ paths }: ClusterSpec): string {
  return `${paths.install}/config/standby-source`;
}

export const COMMAND_LINK = "/usr/local/bin/odradek";

export interface Workplace {
  readonly root: string;
  /** An unpacked tarball, which is complete once it has its RELEASE_FILE. */
  readonly staged: string;
  /** Exists from the beginning of a node's update until the node is back, and holds what the update replaced. */
  readonly undo: string;
  /** The ids and addresses of all nodes, so that one that has left the cluster file can still be found. */
  readonly roster: string;
  /** The rosters that were replaced, by which an outdated cluster file is recognized. */
  readonly earlierRosters: string;
}

export function workplace({ paths }: ClusterSpec): Workplace {
  const root = `${paths.install}/.deploy`;
  return {
    root,
    staged: `${root}/staged`,
    undo: `${root}/undo`,
    roster: `${root}/nodes`,
    earlierRosters: `${root}/earlier-nodes`,
  };
}

/** Relative to the installation directory. */
export function settingsFile(service: Service): string {
  if (isFurther(service)) return `config/server-${numberOf(service)}.properties`;
  return `config/${{ kafka: "server", zookeeper: "zookeeper", [CONTROLLER]: "controller" }[service]}.properties`;
}

export function settingsPath({ paths }: ClusterSpec, service: Service): string {
  return `${paths.install}/${settingsFile(service)}`;
}

/** Each service has its own, because they are restarted separately and a member needs no passwords. */
export function securityDirectory({ paths }: ClusterSpec, service: Service): string {
  return `${paths.install}/config/security/${service}`;
}

/** The directories in which root writes by plain paths, outermost first. The services' user must not own them. */
export function rootDirectories(spec: ClusterSpec): string[] {
  const { install } = spec.paths;
  const services = servicesWith(spec.nodes.flatMap(brokerServices));
  const keys = services.map((service) => securityDirectory(spec, service));
  return [install, `${install}/config`, `${install}/config/security`, ...keys];
}

export function myIdPath({ paths }: ClusterSpec): string {
  return `${paths.zookeeperData}/myid`;
}

/** A service's key and certificate. */
export function identityPath(spec: ClusterSpec, service: Service): string {
  return `${securityDirectory(spec, service)}/${NODE_IDENTITY_FILE}`;
}

export const LISTENER_FILE_PREFIX = "listener-";

/** A listener's key and chain, the same for a config provider, and the authority of its clients' certificates. */
export function listenerPaths(
  spec: ClusterSpec,
  service: Service,
  name: string,
): Readonly<Record<"identity" | "provided" | "clientAuthority", string>> {
  const stem = `${securityDirectory(spec, service)}/${LISTENER_FILE_PREFIX}${name.toLowerCase()}`;
  return { identity: `${stem}.pem`, provided: `${stem}.properties`, clientAuthority: `${stem}.clients.pem` };
}

export function isListenerKey(path: string): boolean {
  return new RegExp(`/${LISTENER_FILE_PREFIX}\\w+\\.(?:pem|properties)$`).test(path);
}

function allListenerPaths(spec: ClusterSpec, service: Service): ReturnType<typeof listenerPaths>[] {
  const names = spec.security && isBroker(service) ? [SECURE_LISTENER, ...listenerNames(spec)] : [];
  return names.map((name) => listenerPaths(spec, service, name));
}

/** The files that only the services' user may read. */
export function privatePaths(spec: ClusterSpec, service: Service): string[] {
  return [
    ...[NODE_IDENTITY_FILE, SECRETS_FILE].map((name) => `${securityDirectory(spec, service)}/${name}`),
    ...allListenerPaths(spec, service).flatMap(({ identity, provided }) => [identity, provided]),
  ];
}

export function servicePaths(spec: ClusterSpec, service: Service): string[] {
  return [
    settingsPath(spec, service),
    unitPath(service),
    `${securityDirectory(spec, service)}/${AUTHORITY_FILE}`,
    ...privatePaths(spec, service),
    ...allListenerPaths(spec, service).map(({ clientAuthority }) => clientAuthority),
  ];
}

/** Every file that a deployment may write for a node with these services. */
export function managedPaths(spec: ClusterSpec, services: readonly Service[]): string[] {
  return [...services.flatMap((service) => servicePaths(spec, service)), myIdPath(spec)];
}

export function unitPath(service: Service): string {
  return `/etc/systemd/system/${service}.service`;
}

export function dataDirectories({ paths }: ClusterSpec, service: Service): string[] {
  if (service === CONTROLLER) return [paths.controllerData];
  // Beside the first broker's, which can hold nothing else.
  if (isFurther(service)) return paths.logDirs.map((path) => `${path}-${numberOf(service)}`);
  return [...new Set(service === "kafka" ? paths.logDirs : [paths.zookeeperData, paths.zookeeperLog])];
}
