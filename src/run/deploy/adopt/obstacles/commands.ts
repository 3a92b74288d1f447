import { must } from "../../../../lib/assert.ts";
import { unitPath } from "../../layout.ts";
import { bash, type Script } from "../../remote/script.ts";
import { MAIN_CLASSES, servicesFoundOn, type ExposedPath, type FoundServer, type NamedService } from "../found.ts";
import {
  changesDisk,
  directoryAt,
  INSTALLATION,
  pathsAfter,
  relocationOf,
  type Move,
  type Relocation,
} from "../moves.ts";

/**
 * The commands that remove a server's obstacles with at most one restart. They delete nothing, and hold no secret.
 * Units are written before the stop, and a link stays in place of each directory, so that a server on which they have
 * failed halfway can be started or surveyed again.
 */
export function preparation(server: FoundServer): string[] {
  const commands = [
    ...section("Give the installation's path to root", server.exposed.flatMap(giveToRoot)),
    ...(needsRestart(server) ? restart(server) : []),
  ];
  // In a subshell, a failure ends the pasted commands but not the login. A lost connection does not end them.
  return commands.length === 0 ? [] : ["(", "set -e; trap '' HUP", ...commands, ")"];
}

export function needsRestart(server: FoundServer): boolean {
  return (
    servicesFoundOn(server).some(needsUnit) || relocationOf(server).paths.some(({ path, after }) => path !== after)
  );
}

function needsUnit({ service, starter }: NamedService): boolean {
  return starter.kind !== "unit" || starter.name !== `${service}.service`;
}

function section(title: string, commands: readonly Script[]): string[] {
  return commands.length === 0 ? [] : [`# ${title}`, ...commands.map(String)];
}

/**
 * The user still reaches the directory's content, through its group. A link is made again, because the `chown -h` of
 * uutils follows one that leads to a directory.
 */
function giveToRoot({ path, isLink, group }: ExposedPath): Script[] {
  return isLink
    ? [bash`ln -sfT -- "$(readlink ${path})" ${path}`]
    : [bash`chmod g+rx,go-w ${path}`, bash`chown -h root:${group} ${path}`];
}

function restart(server: FoundServer): string[] {
  const services = servicesFoundOn(server);
  const relocation = relocationOf(server);
  const withoutUnit = services.filter(needsUnit);
  return [
    ...section("Check that the server has not changed", [
      ...relocation.moves.map(({ to }) => bash`test ! -e ${to.path} || { echo ${to.path} exists; false; }`),
      ...relocation.moves
        .filter(changesDisk)
        .map(unfinishedCopyOf)
        .map((path) => bash`test ! -e ${path} || { echo Delete the unfinished copy ${path}; false; }`),
      ...withoutUnit.map(
        ({ service }) => bash`if systemctl is-active -q ${service}; then echo ${service} already runs; false; fi`,
      ),
      ...services.flatMap(({ service, starter }) =>
        starter.kind === "shell" ? bash`grep -qF ${MAIN_CLASSES[service]} /proc/${starter.pid}/cmdline` : [],
      ),
    ]),
    ...section("Write the units", [
      ...withoutUnit.flatMap(writeUnit),
      ...withoutUnit.flatMap((one) => renameIn(services, one)),
      ...withoutUnit.flatMap(enableInstead),
    ]),
    ...section("Stop the services", services.flatMap(stop)),
    ...section(
      "Move the directories",
      relocation.moves.flatMap((one) => move(server, one)),
    ),
    ...section(
      "Keep other users out, as before",
      services.flatMap((one) => protect(server, one, relocation)),
    ),
    ...section("Name the new paths", [
      ...nameInstallation(services, relocation),
      ...services.flatMap((one) => nameData(one, relocation)),
    ]),
    ...section("Start the services", [
      bash`systemctl daemon-reload`,
      ...services.toReversed().map(({ service }) => bash`systemctl start ${service}`),
      ...stoppedAlong(services).map((name) => bash`systemctl start --no-block -- ${name}`),
    ]),
  ];
}

/** What the start scripts read. They set KAFKA_LOG4J_OPTS themselves, often to a relative path. */
const VARIABLES =
  "^(KAFKA_(HEAP_|JMX_|JVM_PERFORMANCE_)?OPTS|(SERVER_)?JVMFLAGS|JAVA_HOME|[A-Z_]*JAVA[A-Z_]*_OPTIONS|" +
  "(CLASS)?PATH|(ZOO_)?LOG_DIR|JMX_PORT|EXTRA_ARGS)=";
/** Quotes a variable for systemd. The scripts add -daemon to EXTRA_ARGS, with which the unit would end at once. */
const TO_UNIT_LINE = String.raw`s/^EXTRA_ARGS=-daemon/EXTRA_ARGS=/; s/[\\"]/\\&/g; s/%/%%/g; s/\n/ /g; s/.*/Environment="&"/`;

function writeUnit({ service, starter, launch }: NamedService): Script[] {
  const path = unitPath(service);
  if (starter.kind === "unit") return [bash`systemctl cat -- ${starter.name} >${path}`];
  if (starter.kind !== "shell") return [];
  const after = service === "kafka" ? "After=network.target zookeeper.service" : "After=network.target";
  const append = (...lines: readonly string[]): Script => bash`printf '%s\n' ${lines} >>${path}`;
  return [
    bash`printf '%s\n' '[Unit]' ${after} '[Install]' WantedBy=multi-user.target >${path}`,
    append("[Service]", `User=${launch.user}`, `WorkingDirectory=-${starter.directory}`),
    append(`ExecStart=${launch.command}`),
    append("Restart=on-failure", "SuccessExitStatus=143", "TimeoutStopSec=300", "LimitNOFILE=262144"),
    bash`grep -zE ${VARIABLES} /proc/${starter.pid}/environ |`,
    bash`  sed -z ${TO_UNIT_LINE} | tr '\0' '\n' >>${path}`,
  ];
}

function unitFiles(found: NamedService): readonly string[] {
  return found.starter.kind === "unit" && !needsUnit(found) ? found.starter.files : [unitPath(found.service)];
}

/** A broker's unit that requires the member's former unit would start that again. */
function renameIn(services: readonly NamedService[], { service, starter }: NamedService): Script[] {
  if (service !== "zookeeper" || starter.kind !== "unit") return [];
  return [replace(starter.name, "zookeeper.service", services.flatMap(unitFiles))];
}

/** Leaves longer names alone, such as /home/kafka/kafka-logs for /home/kafka/kafka. */
function replace(from: string, to: string, files: readonly string[]): Script {
  const pattern = `(^|[^[:alnum:]_.-]|=-)${from.replaceAll(/[.+]/g, "[$&]")}([^[:alnum:]_.+@-]|$)`;
  return bash`sed -E -i --follow-symlinks ${`s#${pattern}#\\1${to}\\2#g`} ${files}`;
}

function stop({ starter }: NamedService): Script[] {
  if (starter.kind === "shell") return [bash`kill ${starter.pid}`, bash`tail --pid=${starter.pid} -f /dev/null`];
  if (starter.kind !== "unit") return [];
  return [bash`systemctl stop -- ${starter.name}`];
}

function enableInstead({ service, starter }: NamedService): Script[] {
  const former = starter.kind === "unit" ? [bash`systemctl disable -- ${starter.name}`] : [];
  return [...former, bash`systemctl enable ${service}`];
}

function unfinishedCopyOf({ to }: Move): string {
  return `${to.path}.unfinished`;
}

/** Between disks, an interrupted mv could leave either side incomplete. So the original stays whole. */
function move({ hasSelinux }: FoundServer, one: Move): Script[] {
  const [from, to] = [one.from.real, one.to.path];
  const unfinished = unfinishedCopyOf(one);
  const copy = [
    bash`cp -aT ${from} ${unfinished}`,
    bash`sync`,
    bash`mv -T ${unfinished} ${to}`,
    bash`mv -T ${from} ${`${from}.before-move`}`,
  ];
  return [
    ...(changesDisk(one) ? copy : [bash`mv -T ${from} ${to}`]),
    bash`ln -sT ${to} ${from}`,
    ...(hasSelinux ? [bash`restorecon -R ${to}`] : []),
  ];
}

/** The directory above them no longer protects the data and the passwords. */
function protect(server: FoundServer, { service, launch }: NamedService, { paths }: Relocation): Script[] {
  const keys = service === "kafka" ? [INSTALLATION, "log.dirs"] : ["dataDir", "dataLogDir"];
  return paths
    .filter(
      ({ key, path, after }) => keys.includes(key) && path !== after && directoryAt(server, path).isPrivate === true,
    )
    .map(({ key, after }) => {
      const open = key === INSTALLATION ? [`${after}/config`, "-type", "f"] : [after, "-maxdepth", "0"];
      return bash`find ${open} -perm -o+r -exec chgrp "$(id -g ${launch.user})" {} + -exec chmod g+rX,o-rwx {} +`;
    });
}

/** Other services that require these. */
function stoppedAlong(services: readonly NamedService[]): string[] {
  const units = services.flatMap(({ starter }) => (starter.kind === "unit" ? starter : []));
  const names = new Set(units.flatMap(({ runningDependents = [] }) => runningDependents));
  return [...names].filter((name) => units.every((unit) => unit.name !== name));
}

function settingsPathOf({ launch }: NamedService): string {
  return must(launch.settings, "the settings file").path;
}

function nameInstallation(services: readonly NamedService[], { paths }: Relocation): Script[] {
  return paths
    .filter(({ key, path, after }) => key === INSTALLATION && path !== after)
    .flatMap(({ path, after }) =>
      services.map((one) => replace(path, after, [...unitFiles(one), settingsPathOf(one)])),
    );
}

/** A key's last line counts, so this works however the file spells it, and if it relies on the default. */
function nameData(found: NamedService, relocation: Relocation): Script[] {
  const keys = found.service === "kafka" ? (["log.dirs"] as const) : (["dataDir", "dataLogDir"] as const);
  return keys
    .filter((key) => relocation.paths.some((one) => one.key === key && one.path !== one.after))
    .map((key) => bash`printf '\n\n%s\n' ${`${key}=${pathsAfter(relocation, key).join()}`} >>${settingsPathOf(found)}`);
}
