import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { readdir, readFile, realpath } from "node:fs/promises";
import { basename, resolve } from "node:path";
import { promisify } from "node:util";
import type { UnitFacts } from "../../admin/doctor/facts.ts";
import { DISKS_DROP_IN, missingMount } from "../../admin/doctor/mounts.ts";
import { ignoreCodes, ignoreOperational, isError } from "../../lib/error.ts";
import { ENVIRONMENT_PROPERTIES, unitEnvironment } from "../../lib/unit-environment.ts";

export interface Unit extends UnitFacts {
  /** The words of ExecStart. */
  readonly argv: readonly string[];
  readonly workingDirectory: string;
  /** Undefined for root. */
  readonly user: { readonly name: string; readonly uid: number } | undefined;
}

const UNIT_DIRECTORIES = [
  "/etc/systemd/system",
  "/run/systemd/system",
  "/usr/local/lib/systemd/system",
  "/lib/systemd/system",
];
const START_SCRIPT = /(kafka|zookeeper)-server-start|zkServer\.sh/;
const PROPERTIES = "Id,UnitFileState,ActiveState,NeedDaemonReload,LimitNOFILE,User,WorkingDirectory,ExecStart";
const COMMAND_TIMEOUT_MS = 10_000;

/** A unit may be a dangling link or a directory, or only for root to read. */
const ignoreUnreadable = ignoreCodes("ENOENT", "ENOTDIR", "EISDIR", "ELOOP", "EACCES", "EPERM");
const namesIn = async (path: string): Promise<string[]> => (await readdir(path).catch(ignoreUnreadable)) ?? [];
const textOf = async (path: string): Promise<string> => (await readFile(path, "utf8").catch(ignoreUnreadable)) ?? "";

/** Undefined if the command is missing, fails or takes too long. */
async function output(command: string, ...args: string[]): Promise<string | undefined> {
  try {
    return (await promisify(execFile)(command, args, { timeout: COMMAND_TIMEOUT_MS })).stdout;
  } catch (error) {
    return isError(error) && "cmd" in error ? undefined : ignoreOperational(error);
  }
}

export function isUnderSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/** The units that start a broker or a member; undefined if systemd does not run this machine, or systemctl fails. */
export async function serverUnits(): Promise<Unit[] | undefined> {
  if (!isUnderSystemd()) return undefined;
  // systemd lists only loaded units, and one that is disabled and stopped is not loaded.
  const names = new Set<string>();
  for (const directory of UNIT_DIRECTORIES) {
    for (const name of await namesIn(directory)) {
      if (!/[^@]\.service$/.test(name)) continue;
      if (START_SCRIPT.test(await textOf(`${directory}/${name}`))) names.add(name);
    }
  }
  const shown = await output("systemctl", "show", `--property=${PROPERTIES}`, "--", "*kafka*", "*zookeeper*", ...names);
  if (shown === undefined) return undefined;
  return parseUnits(shown, async (user) => Number((await output("id", "-u", "--", user)) ?? 0));
}

export async function missingMountOf(path: string): Promise<string | undefined> {
  const directory = "/etc/systemd/system";
  const names = (await namesIn(directory)).flatMap((name) => {
    if (name.endsWith(".service.d")) return `${name}/${DISKS_DROP_IN}`;
    return name.endsWith(".mount") ? name : [];
  });
  const files = ["/etc/fstab", "/proc/self/mounts", ...names.map((name) => `${directory}/${name}`)];
  const [fstab = "", mounted = "", ...units] = await Promise.all(files.map(textOf));
  // A link into a disk that is not mounted leads nowhere, which only the command can follow.
  const real =
    (await realpath(path).catch(ignoreOperational)) ?? (await output("realpath", "-m", "--", path))?.trimEnd() ?? path;
  return missingMount(real, { fstab, mounted, units: units.join("\n") });
}

/** Parses the output of `systemctl show`. */
export async function parseUnits(text: string, uidOf: (user: string) => Promise<number>): Promise<Unit[]> {
  const units = new Map<string, Unit>();
  for (const block of text.split("\n\n")) {
    const value = (key: string): string => new RegExp(`^${key}=(.*)$`, "m").exec(block)?.[1] ?? "";
    const command = /argv\[\]=(.*?) ; ignore_errors=/.exec(value("ExecStart"))?.[1] ?? "";
    if (!START_SCRIPT.test(command)) continue;
    const uid = value("User") === "" ? 0 : await uidOf(value("User"));
    units.set(value("Id"), {
      name: value("Id"),
      fileState: value("UnitFileState"),
      activeState: value("ActiveState"),
      needsReload: value("NeedDaemonReload") === "yes",
      openFileLimit: /^\d+$/.test(value("LimitNOFILE")) ? Number(value("LimitNOFILE")) : undefined,
      argv: command.split(" "),
      workingDirectory: value("WorkingDirectory").replace(/^[!-]/, "") || "/",
      user: uid === 0 ? undefined : { name: value("User"), uid },
    });
  }
  return [...units.values()];
}

/** The units that start a server with this config file. */
export async function unitsOf(units: readonly Unit[], file: string): Promise<Unit[]> {
  const real = async (path: string): Promise<string> => (await realpath(path).catch(ignoreOperational)) ?? path;
  const wanted = await real(file);
  const found: Unit[] = [];
  for (const unit of units) {
    const paths = unit.argv.map((word) => resolve(unit.workingDirectory, word));
    // zkServer.sh finds the file beside its own directory.
    const implied = paths
      .filter((path) => basename(path) === "zkServer.sh")
      .flatMap((path) => ["conf/zoo.cfg", "config/zookeeper.properties"].map((name) => resolve(path, "../..", name)));
    const files = await Promise.all([...paths, ...implied].map(real));
    if (files.includes(wanted) || ` ${unit.argv.join(" ")} `.includes(` ${file} `)) found.push(unit);
  }
  return found;
}

/** The unit's `--override key=value` arguments. */
export function overridesOf({ argv }: Unit): string[] {
  return argv.filter((word, index) => word.startsWith("--override") || argv[index - 1] === "--override");
}

/** The unit's variables, without those in files that this user may not read. */
export async function environmentOf({ name }: Unit): Promise<Record<string, string>> {
  const shown = await output("systemctl", "show", `--property=${ENVIRONMENT_PROPERTIES}`, "--", name);
  return unitEnvironment(shown ?? "", textOf);
}
