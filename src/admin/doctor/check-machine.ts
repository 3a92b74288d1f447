import { UNFINISHED_RESTORE_ADVICE } from "../../lib/text/unfinished-restore.ts";
import { hasTag } from "../../lib/config/read.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { sizeText } from "../../lib/text/wording.ts";
import { problem, warning, type Finding } from "../finding.ts";
import { checkSetAside } from "./check-set-aside.ts";
import { ROLE_NAMES, servicesOf, type DirectoryFacts, type Facts, type ServiceFacts, type UnitFacts } from "./facts.ts";
import { checkMounted } from "./mounts.ts";

/** The checks of a node's files and of the machine that it runs on. */

export function checkFiles(facts: Facts): Finding[] {
  return servicesOf(facts).flatMap(({ role, file, errors, warnings, misread = [] }) => [
    ...errors.map((error) =>
      problem(
        "config-error",
        error.message,
        hasTag(error, "myid")
          ? `Write this server's number to that file: "echo N > myid", where server.N in ${file} has this server's address.`
          : `Correct that file. The ${ROLE_NAMES[role]} does not start until then.`,
      ),
    ),
    ...misread.map((message) =>
      problem("file-encoding", message, `Do that before the ${ROLE_NAMES[role]} restarts, or its logins may fail.`),
    ),
    ...warnings
      .filter((message) => !misread.includes(message))
      .map((message) =>
        warning(
          "config-warning",
          message,
          `Edit ${file} if this is not intended, and restart the ${ROLE_NAMES[role]}.`,
        ),
      ),
  ]);
}

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;
/** ZooKeeper preallocates 64 MiB of transaction log at a time. */
const FREE_BYTES_MIN = 256 * MIB;
/** Less than a tenth is low, unless it is more than this. */
const FREE_BYTES_AMPLE = 50 * GIB;

export function checkDisks(facts: Facts): Finding[] {
  const isLocal = facts.nodes.some((node) => node.isLocal);
  const services = servicesOf(facts);
  const directories = services.flatMap((service) => service.directories);
  const oneForEachDisk = new Map(directories.map((directory) => [directory.space?.device, directory]));
  return [
    ...(isLocal ? checkLocalIsTemporary(directories) : services.flatMap(checkTemporary)),
    ...directories.flatMap(checkMounted),
    ...directories.filter(({ missingMount }) => missingMount === undefined).flatMap(checkOwner),
    ...directories.flatMap(checkSetAside),
    ...directories.flatMap(checkRestore),
    ...directories.flatMap(checkLeftBehind),
    ...[...oneForEachDisk.values()].flatMap(checkSpace),
  ];
}

function checkLocalIsTemporary(directories: readonly DirectoryFacts[]): Finding[] {
  if (!directories.some(({ isTemporary }) => isTemporary)) return [];
  const message = "The cluster's data is in a temporary directory, which the system may empty.";
  return [warning("temporary-directory", message, "For data that must last, create a cluster with another --dir.")];
}

export function checkTemporary({
  role,
  file,
  directories,
}: Pick<ServiceFacts<unknown>, "role" | "file" | "directories">): Finding[] {
  return directories
    .filter(({ isTemporary }) => isTemporary)
    .map(({ key, path, exists }) =>
      problem(
        "temporary-directory",
        `${key} is ${path}. The system deletes temporary files, at the latest when it reboots.`,
        exists
          ? `Stop the ${ROLE_NAMES[role]}, move the directory to a lasting place, set ${key} in ${file} to that, and start it.`
          : `Set ${key} in ${file} to a lasting place, such as a directory under /var/lib.`,
      ),
    );
}

function checkOwner({ key, path, exists, deniedUser }: DirectoryFacts): Finding[] {
  if (deniedUser === undefined) return [];
  return [
    problem(
      "directory-not-writable",
      `${key} is ${path}, which the unit's user ${deniedUser} cannot ${exists ? "write to" : "create"}.`,
      "Give the directory to that user:",
      ...(exists ? [] : [`mkdir -p ${shellWord(path)}`]),
      `chown -R ${shellWord(`${deniedUser}:`)} ${shellWord(path)}`,
    ),
  ];
}

function checkLeftBehind({ key, leftBehind }: DirectoryFacts): Finding[] {
  if (leftBehind === undefined) return [];
  return [
    problem(
      "temporary-directory",
      `The server does not start, because the data of ${key} is still in /tmp.`,
      `${leftBehind}.`,
    ),
  ];
}

export function checkRestore({ unfinishedRestore }: Pick<DirectoryFacts, "unfinishedRestore">): Finding[] {
  if (unfinishedRestore === undefined) return [];
  return [
    problem(
      "unfinished-restore",
      `${unfinishedRestore} keeps the broker from starting, because "odradek restore --keep-offsets" has not finished.`,
      `${UNFINISHED_RESTORE_ADVICE}.`,
    ),
  ];
}

export function checkSpace({ path, space }: Pick<DirectoryFacts, "path" | "space">): Finding[] {
  if (space === undefined) return [];
  const { freeBytes, totalBytes } = space;
  const advisedBytes = Math.max(FREE_BYTES_MIN, Math.min(Math.floor(totalBytes / 10), FREE_BYTES_AMPLE));
  if (freeBytes >= advisedBytes) return [];
  const isTooSmall = totalBytes <= advisedBytes;
  return [
    (freeBytes < FREE_BYTES_MIN ? problem : warning)(
      "disk-space",
      `The disk of ${path} has ${sizeText(freeBytes)} free of ${sizeText(totalBytes)}, and should have at least ` +
        `${sizeText(advisedBytes)} free. Once a disk is full, its broker takes no more records.`,
      isTooSmall
        ? "Use a larger disk."
        : "Enlarge the disk, delete topics, or lower their retention.ms or retention.bytes. Do not delete log files by hand.",
    ),
  ];
}

/** Connections get a little over half of the limit. */
const OPEN_FILES_MIN = 8192;
const OPEN_FILES_ADVISED = 100_000;

export function checkLimits(facts: Facts): Finding[] {
  const isLow = (limit: number | undefined): boolean => limit !== undefined && limit < OPEN_FILES_MIN;
  const effect = "Connections beyond about half of that are refused.";
  return servicesOf(facts).flatMap(({ units = [], openFileLimit }) => {
    if (units.length === 0 && isLow(openFileLimit))
      return warning(
        "open-file-limit",
        `A server that is started from this shell may open ${openFileLimit} files. ${effect}`,
        `Add "USER hard nofile ${OPEN_FILES_ADVISED}" to /etc/security/limits.conf, log in again and restart the servers.`,
      );
    return units
      .filter((unit) => isLow(unit.openFileLimit))
      .map(({ name, openFileLimit: limit }) => {
        const dropIns = `/etc/systemd/system/${name}.d`;
        return warning(
          "open-file-limit",
          `${name} may open ${limit} files. ${effect}`,
          "Raise the unit's limit:",
          `mkdir -p ${shellWord(dropIns)}`,
          `printf '[Service]\\nLimitNOFILE=${OPEN_FILES_ADVISED}\\n' > ${shellWord(`${dropIns}/open-files.conf`)}`,
          `systemctl daemon-reload && systemctl restart ${shellWord(name)}`,
        );
      });
  });
}

export function checkUnits(facts: Facts): Finding[] {
  return servicesOf(facts).flatMap(({ role, file, units }) => {
    if (units === undefined) return [];
    if (units.length === 0)
      return warning(
        "no-unit",
        `No unit starts a ${ROLE_NAMES[role]} with ${file}, so none runs after a crash or a reboot.`,
        `Install ${role === "member" ? "zookeeper" : "kafka"}.service in ` +
          "/etc/systemd/system and enable it, as docs/operate/servers.md shows.",
      );
    // One unit is enough; others may be left from an earlier setup.
    const inUse = units.filter(({ fileState, activeState }) => fileState === "enabled" || activeState === "active");
    return (inUse.length > 0 ? inUse : units.slice(0, 1)).flatMap(checkUnit);
  });
}

function checkUnit({ name, fileState, activeState, needsReload }: UnitFacts): Finding[] {
  const unit = shellWord(name);
  const findings: Finding[] = [];
  if (fileState !== "enabled")
    findings.push(
      problem(
        "unit-not-enabled",
        `${name} is not enabled, so it does not start after a reboot.`,
        fileState === "static"
          ? 'Add "[Install]" and "WantedBy=multi-user.target" to the unit, then enable it:'
          : "Enable it:",
        `systemctl enable ${unit}`,
      ),
    );
  if (activeState === "failed")
    findings.push(
      problem(
        "unit-failed",
        `${name} has failed.`,
        "Read why, correct that, and start it again:",
        `journalctl -u ${unit} -n 20`,
        `systemctl reset-failed ${unit} && systemctl start ${unit}`,
      ),
    );
  if (needsReload)
    findings.push(
      warning(
        "unit-changed",
        `The file of ${name} has changed since systemd read it.`,
        "Apply the change:",
        `systemctl daemon-reload && systemctl restart ${unit}`,
      ),
    );
  return findings;
}
