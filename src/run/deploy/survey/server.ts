import { DISKS_DROP_IN, missingMount } from "../../../admin/doctor/mounts.ts";
import type { PortFacts } from "../../../admin/health/facts.ts";
import type { Clock } from "../../../host/clock.ts";
import type { Address } from "../../../lib/network/address.ts";
import { buildIn } from "../../../lib/build.ts";
import { isWrittenByDeploy } from "../adopt/original.ts";
import { installedTimerOf } from "../backup-timer/installed.ts";
import { nodeVersionIn } from "../../packaging/bare-server.ts";
import { FURTHER_BROKERS, furtherBrokers, isFurther, serviceOfBroker } from "../cluster-file/brokers.ts";
import {
  ADOPTED_SERVICES,
  CONTROLLER,
  ENGINES,
  type AdoptedService,
  type ClusterSpec,
  type FurtherBroker,
  type Service,
} from "../cluster-file/spec.ts";
import { javaProgram } from "../engine/problems.ts";
import { CHECKPOINT_FILE, OWNER_FILE } from "../identity/stored-data.ts";
import { hostIdOf } from "../kraft/settings.ts";
import {
  dataDirectories,
  FILE_BYTES_MAX,
  managedPaths,
  PROGRAM_ENTRIES,
  servicePaths,
  servicesWith,
  settingsPath,
  STEP_LOCK,
  STEP_SECONDS_MAX,
} from "../layout.ts";
import { ask, textOf, type Answers } from "../remote/ask.ts";
import { bash, lines } from "../remote/script.ts";
import { SilentServer, type Ssh } from "../remote/ssh.ts";
import { userPaths } from "../remote/user-paths.ts";
import { installedFollowerOf } from "../standby-service/installed.ts";
import type { ByService, Release, ServerDirectory, ServerFacts, UnitState, UnfinishedUpdate } from "./facts.ts";
import { commandIn, isReplaceable, readLaunch, type Launch } from "./launch.ts";
import { surveyNames } from "./names.ts";
import { identityPaths, sayFile, serverQuestions, showUnits, timeMs, type Scope } from "./questions.ts";
import { parseEarlierRosters, parseRoster } from "./roster.ts";
import { setupOf } from "./setup.ts";

/** Reads a server with nothing but the base system, and changes nothing. */

export const SYSTEMD_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const ENTRIES_MAX = 20;
const RESTORE_ENTRY = "restore-in-progress";
const SEGMENT_PATH = "[.]/[^/]+-[0-9]+/[0-9]{20}[.]log";
const CONNECT_SECONDS_MAX = 3;
/** What deploying needs beyond the survey. */
const TOOLS = ["systemctl", "journalctl", "tar", "gzip", "flock", "useradd", "groupadd", "getent", "find", "setpriv"];

/** What the server lacks. Throws ERR_REMOTE if no script runs as root. */
export async function missingTools(ssh: Ssh): Promise<string[]> {
  const output = await ssh.run(bash`
    [ -d /run/systemd/system ] || echo "@systemd"
    for tool in ${TOOLS}; do command -v "$tool" >/dev/null || echo "@$tool"; done`);
  return output.match(/(?<=^@)\w+$/gm) ?? [];
}

/** Waits for a step that an interrupted run has left running. */
export async function awaitLastStep(ssh: Ssh): Promise<void> {
  await ssh.run(bash`flock ${STEP_LOCK} true`, { timeoutMs: STEP_SECONDS_MAX * 1000 });
}

interface SurveyOptions {
  readonly clock: Clock;
  readonly peers: readonly Address[];
  readonly brokers?: number;
  readonly scope?: Scope;
}

export async function surveyServer(
  ssh: Ssh,
  spec: ClusterSpec,
  { clock, peers, brokers = 1, scope = "everything" }: SurveyOptions,
): Promise<ServerFacts> {
  const isWhole = scope === "everything";
  const services = servicesWith([...furtherBrokers(brokers), ...(await deployedBrokers(ssh, spec))]);
  const paths = isWhole ? managedPaths(spec, services) : identityPaths(spec, services, brokers);
  const askedAtMs = clock.wallMs();
  const answers = await ask(ssh, serverQuestions(spec, { scope, services, paths }));
  const answeredAtMs = clock.wallMs();
  const text = (key: string): string | undefined => textOf(answers, key);
  const files = new Map(
    paths.flatMap((path, index) => {
      const bytes = answers.get(`file${index}`);
      return bytes === undefined ? [] : [[path, bytes] as const];
    }),
  );
  const undone = text("undo")?.split("\n");
  const release = releaseOf({
    marker: text("release"),
    manifest: text("package"),
    build: text("build"),
    libs: text("libs"),
    licenses: text("licenses"),
    undone,
  });
  const units = unitsOf(answers, services);
  const launchOf = async (service: AdoptedService): Promise<Launch | undefined> =>
    units[service].isLoaded ? readLaunch(ssh, spec, service) : undefined;
  const namesOtherFile = (service: AdoptedService): boolean =>
    units[service].isLoaded && !units[service].command.includes(settingsPath(spec, service));
  const needsLaunches = isWhole || ADOPTED_SERVICES.some(namesOtherFile);
  const [kafka, zookeeper] = needsLaunches ? await Promise.all([launchOf("kafka"), launchOf("zookeeper")]) : [];
  const launches = { kafka, zookeeper };
  const relocated: Service[] = [];
  const mayBeApache = !isWhole || release?.engine === "apache" || undone !== undefined;
  for (const service of mayBeApache ? ADOPTED_SERVICES : []) {
    const bytes = settingsElsewhere(spec, service, launches[service]);
    if (bytes === undefined) continue;
    files.set(settingsPath(spec, service), bytes);
    relocated.push(service);
  }
  // A sample file, or that of a former broker, says nothing about the cluster.
  if (brokers === 0 && !units.kafka.isLoaded) for (const path of servicePaths(spec, "kafka")) files.delete(path);
  const setup = setupOf(spec, files);
  const directories = new Set(
    services.flatMap((service) => [...dataDirectories(spec, service), ...(setup.directories[service] ?? [])]),
  );
  const registryUnit = answers.get("registry")?.toString();
  const roster = parseRoster(text("roster") ?? "");
  const listed = spec.nodes.map(({ address }) => address);
  const remembered = [...roster, ...(setup.members ?? [])].map(({ address }) => address);
  const [java, found, reached, names] = await Promise.all([
    isWhole && spec.engine === "apache" ? javaVersion(ssh, spec) : undefined,
    isWhole
      ? surveyWithInstallation(ssh, spec, [...directories])
      : surveyDirectories(ssh, spec, [...directories], scope).catch(asSilence),
    probePorts(ssh, peers),
    surveyNames(ssh, [...listed, ...remembered, ...setup.listenerHosts], spec.security ? listed : []),
  ]);
  return {
    bootId: text("boot") ?? ssh.host,
    machine: text("machine") ?? "",
    hasGlibc: answers.has("glibc"),
    memoryBytes: Number(/\d+/.exec(text("memory") ?? "")?.[0]) * 1024 || undefined,
    libraries: { glibc: text("glibc")?.split(" ")[1], glibcxx: text("glibcxx")?.replace("GLIBCXX_", "") },
    clockOffsetMs: { min: timeMs(text("end")) - answeredAtMs, max: timeMs(text("begin")) - askedAtMs },
    java,
    firewalldPorts: text("firewalld")?.split(/\s+/),
    selinux: text("selinux") === "Enforcing" ? { installType: text("label")?.split(":")[2] } : undefined,
    listeningPorts: (text("listening")?.match(/(?<=^:)[\dA-F]{4}/gm) ?? []).map((hex) => Number.parseInt(hex, 16)),
    release,
    staged: text("staged")?.split(" ")[2],
    unfinished: undone && {
      toRestart: services.filter((service) => undone.includes(`restart-${service}`)),
      savedRelease: savedReleaseOf({ saved: text("savedPackage"), manifest: text("package"), undone }),
    },
    isUnsynced: text("epoch") === "0" && text("transactions") === "",
    newestSnapshot: text("snapshot"),
    roster,
    rosterWrittenMs: timeMs(text("rosterWritten")) || undefined,
    earlierRosters: parseEarlierRosters(text("earlierRosters") ?? ""),
    files,
    unsafePaths: text("unsafe")?.match(/.+/g) ?? [],
    units,
    ...(needsLaunches && { launches }),
    relocated,
    registry: registryUnit === undefined ? undefined : { unit: registryUnit, isUp: answers.has("registryUp") },
    registryReleases: text("registryReleases")?.match(/.+/g) ?? [],
    backupTimer: installedTimerOf(answers),
    follower: installedFollowerOf(answers),
    setup,
    ...(found instanceof SilentServer ? { directories: [], silence: found.message } : { directories: found }),
    peers: reached,
    ...names,
  };
}

/** The installation is read last, so that a data directory in it that hangs is named itself. It comes first in the result. */
async function surveyWithInstallation(
  ssh: Ssh,
  spec: ClusterSpec,
  paths: readonly string[],
): Promise<ServerDirectory[]> {
  const { install } = spec.paths;
  const found = await surveyDirectories(ssh, spec, [...paths.filter((path) => path !== install), install]);
  return [...found.slice(-1), ...found.slice(0, -1)];
}

function asSilence(error: unknown): SilentServer {
  if (error instanceof SilentServer) return error;
  throw error;
}

/** The settings of a service that belongs to this installation, if its unit does not name the file that deploy writes. */
function settingsElsewhere(spec: ClusterSpec, service: AdoptedService, launch: Launch | undefined): Buffer | undefined {
  if (launch === undefined || launch.command.includes(settingsPath(spec, service))) return undefined;
  return isReplaceable(launch, spec.paths.install) ? launch.settings?.bytes : undefined;
}

/** A second broker that was set up by hand may have the same file and unit. It has another id, and is left alone. */
async function deployedBrokers(ssh: Ssh, spec: ClusterSpec): Promise<FurtherBroker[]> {
  const reads = FURTHER_BROKERS.map((service) => sayFile(spec, service, settingsPath(spec, service)));
  const exitIfNone = bash`set -- ${spec.paths.install}/config/server-*.properties; [ -e "$1" ] || [ -L "$1" ] || exit 0`;
  const answers = await ask(ssh, lines([exitIfNone, userPaths(spec), ...reads]));
  return FURTHER_BROKERS.filter((service) => {
    const text = textOf(answers, service) ?? "";
    return isWrittenByDeploy(text) && serviceOfBroker(Number(/^broker\.id=(\d+)$/m.exec(text)?.[1])) === service;
  });
}

export async function unitStates(ssh: Ssh, services: readonly Service[]): Promise<ByService<UnitState>> {
  return unitsOf(await ask(ssh, showUnits(services)), services);
}

function unitsOf(answers: Answers, services: readonly Service[]): ByService<UnitState> {
  const unit = (service: Service): UnitState => {
    const value = (key: string): string =>
      new RegExp(`^${key}=(.*)$`, "m").exec(textOf(answers, service) ?? "")?.[1] ?? "";
    return {
      isLoaded: value("LoadState") === "loaded",
      isEnabled: value("UnitFileState") === "enabled",
      state: value("ActiveState") || "inactive",
      restarts: Number(value("NRestarts")),
      command: commandIn(value("ExecStart")),
    };
  };
  const further = Object.fromEntries(services.filter(isFurther).map((service) => [service, unit(service)]));
  return { ...further, kafka: unit("kafka"), zookeeper: unit("zookeeper"), [CONTROLLER]: unit(CONTROLLER) };
}

interface ReleaseTraces {
  readonly marker: string | undefined;
  readonly manifest: string | undefined;
  readonly build: string | undefined;
  readonly libs: string | undefined;
  readonly licenses?: string | undefined;
  /** The entries of the undo directory. */
  readonly undone: readonly string[] | undefined;
}

/** Undefined if there are no programs, or an exchange of them has stopped halfway. */
export function releaseOf({ marker, manifest, build, libs, licenses, undone }: ReleaseTraces): Release | undefined {
  if (undone?.includes("programs") === true && (marker === undefined || !undone.includes("programs-saved")))
    return undefined;
  const versions = {
    odradek: odradekVersionIn(manifest),
    apache: /^kafka_[\d.]+-(\d+\.\d+\.\d+)\.jar$/m.exec(libs ?? "")?.[1],
  };
  const engine = ENGINES.find((name) => versions[name] !== undefined);
  const version = engine && versions[engine];
  if (engine === undefined || version === undefined) return undefined;
  // The marker outlives an upgrade by hand.
  const [markedEngine, markedVersion, fingerprint] = marker?.split(" ") ?? [];
  return {
    engine,
    version,
    build: engine === "odradek" ? buildIn(build) : undefined,
    runtime: engine === "odradek" ? nodeVersionIn(licenses?.split("\n") ?? []) : undefined,
    fingerprint: markedEngine === engine && markedVersion === version ? fingerprint : undefined,
  };
}

function odradekVersionIn(manifest = ""): string | undefined {
  return /"name": *"odradek"/.test(manifest) ? /"version": *"([^"]+)"/.exec(manifest)?.[1] : undefined;
}

/** `saved` is the package.json in the undo directory. Until all programs are saved, it may still be in its place. */
export function savedReleaseOf({
  saved,
  manifest,
  undone = [],
}: Pick<ReleaseTraces, "manifest" | "undone"> & {
  readonly saved: string | undefined;
}): UnfinishedUpdate["savedRelease"] {
  const isHalfSaved = undone.includes("programs") && !undone.includes("programs-saved");
  const version = odradekVersionIn(saved ?? (isHalfSaved ? manifest : undefined));
  return version === undefined ? undefined : { engine: "odradek", version };
}

/** Finds Java as Apache's scripts do under systemd, and runs it as the services' user, who may own it. */
async function javaVersion(ssh: Ssh, spec: ClusterSpec): Promise<string | undefined> {
  const path = spec.environment.kafka.get("PATH") ?? SYSTEMD_PATH;
  const answers = await ask(
    ssh,
    bash`
      ${userPaths(spec)}
      read -r runner _ <<<"$users"
      version() { run_as "$runner" env PATH=${path} ${javaProgram(spec)} -version 2>&1; }
      say java version`,
  );
  return textOf(answers, "java");
}

/** Throws a SilentServer that names the directory, if one hangs. */
export async function surveyDirectories(
  ssh: Ssh,
  spec: ClusterSpec,
  paths: readonly string[],
  scope: Scope = "everything",
): Promise<ServerDirectory[]> {
  const nameDirectory = (error: unknown): never => {
    const { output, silenceMs } = asSilence(error);
    const path = paths[(output.match(/^@directory$/gm)?.length ?? 0) - 1];
    throw path === undefined ? error : new SilentServer(path, silenceMs);
  };
  const answers = await ask(
    ssh,
    bash`
      ${userPaths(spec)}
      entries() {
        inside "$1" sh -c 'ls -d "$@"; ls -A | head -n $0' \
          ${ENTRIES_MAX} ${OWNER_FILE} ${CHECKPOINT_FILE} .lock myid version-2 .deploy ${RESTORE_ENTRY} ${PROGRAM_ENTRIES}
      }
      # shellcheck disable=SC2010 # It looks for one exact name, which a test of the path could not see.
      unreadable() {
        [ -e "$1" ] || { [ ! -L "$1" ] && ls -A "$(dirname "$1")" | grep -xF -- "$(basename "$1")" >/dev/null; } || return
        ! inside "$1" find . -mindepth 1 -quit
      }
      unsettled() {
        inside "$1" sh -c '{ ls -d -- *-future */damage.json; grep -lE "damage.:|undecided.:.[{]" -- */odradek-state; } |
          head -n $0' ${ENTRIES_MAX}
      }
      segment() { inside "$1" find . -maxdepth 2 -regextype egrep -regex ${SEGMENT_PATH} -print -quit || true; }
      mount_units() { grep -hsE 'Where|MountPoint' /etc/systemd/system/{*.mount,*.service.d/${DISKS_DROP_IN}} || true; }
      identity() {
        [ -e "$path" ] || return 0
        say "entries$index" entries "$path"
        if [ -e "$path"/${OWNER_FILE} ]; then say "meta$index" read_file "$path"/${OWNER_FILE} ${FILE_BYTES_MAX}
        elif [ ! -e "$path/version-2" ]; then say "segment$index" segment "$path"; fi
      }
      everything() {
        near=$path
        until [ "$near" = / ] || inside "$near" true 2>/dev/null; do near=$(dirname "$near"); done
        say "real$index" inside "$near" env pwd -P
        say "target$index" realpath -m -- "$path"
        say "device$index" inside "$near" stat -c %d .
        say "space$index" inside "$near" stat -f -c '%a %b %S %T' .
        say "entries$index" entries "$path"
        say "unreadable$index" unreadable "$path"
        say "segment$index" segment "$path"
        say "unsettled$index" unsettled "$path"
        say "meta$index" read_file "$path"/${OWNER_FILE} ${FILE_BYTES_MAX}
      }
      say fstab cat /etc/fstab
      say units mount_units
      say mounted cut -d ' ' -f 1,2 /proc/self/mounts
      index=0
      for path in ${paths}; do
        echo @directory
        ${scope}
        index=$((index + 1))
      done`,
  ).catch(nameDirectory);
  const table = (key: string): string => textOf(answers, key) ?? "";
  const tables = { fstab: table("fstab"), units: table("units"), mounted: table("mounted") };
  return paths.map((path, index) => {
    const text = (key: string): string | undefined => textOf(answers, key + index);
    const [free, total, block, type] = text("space")?.split(" ") ?? [];
    const meta = (key: string): string | undefined => new RegExp(`^${key}=(\\S+)`, "m").exec(text("meta") ?? "")?.[1];
    const nodeId = meta("node.id");
    const brokerId = nodeId === undefined ? meta("broker.id") : hostIdOf(Number(nodeId));
    const entries = [...new Set(text("entries")?.match(/.+/g))];
    return {
      path,
      exists: text("entries") !== undefined,
      isTemporary: type === "tmpfs" || /^(\/var)?\/tmp(\/|$)/.test(text("real") ?? path),
      space:
        Number(total) > 0
          ? {
              device: Number(text("device")),
              freeBytes: Number(free) * Number(block),
              totalBytes: Number(total) * Number(block),
            }
          : undefined,
      missingMount: missingMount(text("target") ?? path, tables),
      entries,
      isUnreadable: entries.length === 0 && text("unreadable") !== undefined,
      hasSegments: (text("segment") ?? "") !== "",
      unfinishedRestore: entries.includes(RESTORE_ENTRY) ? `${path}/${RESTORE_ENTRY}` : undefined,
      unsettled: (text("unsettled")?.match(/.+/g) ?? []).map((name) => `${path}/${name}`),
      owner:
        brokerId === undefined
          ? undefined
          : { brokerId: Number(brokerId), clusterId: meta("cluster.id"), directoryId: meta("directory.id") },
    };
  });
}

/** bash reports a failed connection only in words. */
const CONNECT_ERRORS = [
  ["Connection refused", "ECONNREFUSED"],
  ["No route to host", "EHOSTUNREACH"],
  ["Network is unreachable", "ENETUNREACH"],
  ["Temporary failure", "EAI_AGAIN"],
  ["not known", "ENOTFOUND"],
  ["No address", "ENOTFOUND"],
] as const;

/** Opens a connection from the server to each address, and closes it again. */
export async function probePorts(ssh: Ssh, addresses: readonly Address[]): Promise<PortFacts[]> {
  if (addresses.length === 0) return [];
  const answers = await ask(
    ssh,
    lines([
      bash`probe() { timeout ${CONNECT_SECONDS_MAX} bash -c ': <>"/dev/tcp/$0/$1" && echo open' "$1" "$2" 2>&1 || true; }`,
      ...addresses.map(({ host, port }, index) => bash`say ${index} probe ${host} ${port} &`),
      bash`wait`,
    ]),
    { quietMs: CONNECT_SECONDS_MAX * 1000 },
  );
  return addresses.map((address, index) => {
    const said = textOf(answers, String(index)) ?? "";
    const code = CONNECT_ERRORS.find(([words]) => said.includes(words))?.[1] ?? "ETIMEDOUT";
    return { address, error: said === "open" ? undefined : code };
  });
}
