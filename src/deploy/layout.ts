import { AUTHORITY_FILE, NODE_IDENTITY_FILE, SECRETS_FILE } from "../node/security/settings.ts";
import { CONTROLLER, type ClusterSpec, type Service } from "./cluster-file/spec.ts";

/** What the deployer keeps on a server besides the guide's files. */

/** In the order in which they start. */
export const SERVICES: readonly Service[] = ["zookeeper", CONTROLLER, "kafka"];

/** Holds `ENGINE VERSION FINGERPRINT` of the installed programs. */
export const RELEASE_FILE = ".release";

export const PAGES = ["ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "README.md", "README.zh.md", "SECURITY.md"];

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

export const COMMAND_LINK = "/usr/local/bin/odradek";

export interface Workplace {
  readonly root: string;
  /** An unpacked tarball, which is complete once it has its RELEASE_FILE. */
  readonly staged: string;
  /** Exists from the beginning of a node's update until the node is back, and holds what the update replaced. */
  readonly undo: string;
  /** The ids and addresses of all nodes, so that one that has left the cluster file can still be found. */
  readonly roster: string;
}

export function workplace({ paths }: ClusterSpec): Workplace {
  const root = `${paths.install}/.deploy`;
  return { root, staged: `${root}/staged`, undo: `${root}/undo`, roster: `${root}/nodes` };
}

export function settingsPath({ paths }: ClusterSpec, service: Service): string {
  const name = { kafka: "server", zookeeper: "zookeeper", [CONTROLLER]: "controller" }[service];
  return `${paths.install}/config/${name}.properties`;
}

/** Each service has its own, because they are restarted separately and a member needs no passwords. */
export function securityDirectory({ paths }: ClusterSpec, service: Service): string {
  return `${paths.install}/config/security/${service}`;
}

/** The directories in which root writes by plain paths, outermost first. The services' user must not own them. */
export function rootDirectories(spec: ClusterSpec): string[] {
  const { install } = spec.paths;
  const keys = SERVICES.map((service) => securityDirectory(spec, service));
  return [install, `${install}/config`, `${install}/config/security`, ...keys];
}

export function myIdPath({ paths }: ClusterSpec): string {
  return `${paths.zookeeperData}/myid`;
}

/** The files that only the services' user may read. */
export function privatePaths(spec: ClusterSpec, service: Service): string[] {
  return [NODE_IDENTITY_FILE, SECRETS_FILE].map((name) => `${securityDirectory(spec, service)}/${name}`);
}

/** Every file that a deployment may write for a node. */
export function managedPaths(spec: ClusterSpec): string[] {
  const paths = SERVICES.flatMap((service) => [
    settingsPath(spec, service),
    unitPath(service),
    `${securityDirectory(spec, service)}/${AUTHORITY_FILE}`,
    ...privatePaths(spec, service),
  ]);
  return [...paths, myIdPath(spec)];
}

export function unitPath(service: Service): string {
  return `/etc/systemd/system/${service}.service`;
}

export function dataDirectories({ paths }: ClusterSpec, service: Service): string[] {
  if (service === CONTROLLER) return [paths.controllerData];
  return [...new Set(service === "kafka" ? paths.logDirs : [paths.zookeeperData, paths.zookeeperLog])];
}
