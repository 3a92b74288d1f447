import { existsSync, mkdirSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, isAbsolute } from "node:path";
import process from "node:process";
import type { Disk } from "../../host/disk.ts";
import { replaceFile } from "../../host/durable-file.ts";
import { absolutePath } from "../../host/real/system.ts";
import type { ClusterHome } from "../../kafka/identity/expected-cluster.ts";
import { errorCode, ignoreCodes, OperationalError, UsageError } from "../../lib/error.ts";
import { formatProperties } from "../../lib/java/properties.ts";
import { readUserText } from "../options/user-file.ts";

/** The user's profiles: one file of client properties for each, and a file with the name of the selected one. */

export const PROFILE_VARIABLE = "ODRADEK_PROFILE";
/** Selects no profile, wherever a profile's name is expected. */
export const NO_PROFILE = "none";

const NAME = /^[a-z\d][\w.-]{0,63}$/i;
const EXTENSION = ".properties";
const CLUSTER_ID_EXTENSION = ".cluster-id";
const SELECTION_FILE = "selected";

export interface Profile {
  readonly name: string;
  readonly file: string;
}

export interface ProfileChoice {
  readonly name: string;
  readonly by: "--profile" | typeof PROFILE_VARIABLE | "odradek profile use";
}

/** Undefined for a user without a home directory, as in some containers. */
function findDirectory(): string | undefined {
  const base = process.env["XDG_CONFIG_HOME"] ?? "";
  if (isAbsolute(base)) return absolutePath(base, "odradek/profiles");
  try {
    return isAbsolute(homedir()) ? absolutePath(homedir(), ".config/odradek/profiles") : undefined;
  } catch (error) {
    if (errorCode(error) === "ERR_SYSTEM_ERROR") return undefined;
    throw error;
  }
}

function requireDirectory(): string {
  const directory = findDirectory();
  if (directory !== undefined) return directory;
  throw new OperationalError(
    "ERR_PROFILE",
    "this user has no home directory for profiles: set HOME or XDG_CONFIG_HOME",
  );
}

export function isProfileFile(path: string): boolean {
  return dirname(path) === findDirectory();
}

function isName(name: string): boolean {
  return NAME.test(name) && name !== NO_PROFILE;
}

/** The profile need not exist. Throws ERR_USAGE for an invalid name. */
export function profileNamed(name: string): Profile {
  if (isName(name)) return { name, file: `${requireDirectory()}/${name}${EXTENSION}` };
  throw new UsageError(
    `a profile's name has 1 to 64 ASCII letters, digits, ".", "_" or "-", starts with a letter or a digit, and is not "${NO_PROFILE}"`,
  );
}

export function existingProfile(name: string): Profile {
  const profile = profileNamed(name);
  // Unlike existsSync, this throws if the permission is denied.
  if (statSync(profile.file, { throwIfNoEntry: false }) !== undefined) return profile;
  throw new OperationalError("ERR_PROFILE", `profile ${name} does not exist: odradek profile list shows those that do`);
}

/** Throws ERR_PROFILE if it is missing, because the command must not go on with another cluster. */
export function chosenProfile({ name, by }: ProfileChoice): Profile {
  if (by === "--profile") return existingProfile(name);
  if (isName(name) && existsSync(profileNamed(name).file)) return profileNamed(name);
  const select = by === PROFILE_VARIABLE ? `${by}=` : `${by} `;
  throw new OperationalError(
    "ERR_PROFILE",
    `the selected profile "${name}" does not exist: select another with ${select}NAME, or none with ${select}${NO_PROFILE}`,
  );
}

/** What the variable selects, or else `profile use`. */
export async function currentChoice(disk: Disk): Promise<ProfileChoice | undefined> {
  const variable = process.env[PROFILE_VARIABLE];
  if (variable === "" || variable === NO_PROFILE) return undefined;
  if (variable !== undefined) return { name: variable, by: PROFILE_VARIABLE };
  const directory = findDirectory();
  if (directory === undefined) return undefined;
  const path = `${directory}/${SELECTION_FILE}`;
  // The home directory may be one that this user cannot enter, as after sudo -u.
  if (!existsSync(path)) return undefined;
  const name = (await readUserText(disk, { option: "the selected profile", path })).trim();
  return name === NO_PROFILE ? undefined : { name, by: "odradek profile use" };
}

export async function listProfiles(disk: Disk): Promise<Profile[]> {
  const entries = (await disk.readDirectory(requireDirectory()).catch(ignoreCodes("ENOENT"))) ?? [];
  const names = entries
    .filter(({ name }) => name.endsWith(EXTENSION))
    .map(({ name }) => name.slice(0, -EXTENSION.length));
  return names.filter(isName).toSorted().map(profileNamed);
}

export function saveProfile(disk: Disk, { name }: Profile, settings: ReadonlyMap<string, string>): Promise<void> {
  return writePrivate(disk, name + EXTENSION, formatProperties(settings, ""));
}

/** A profile remembers the first cluster that responds, and refuses any other, because an address can pass to another. */
export function profileHome(profile: Profile): ClusterHome {
  return {
    name: `the cluster of profile ${profile.name}`,
    logDirs: [],
    advice: `If the new cluster replaces it, run: odradek profile accept ${profile.name}`,
    idFile: clusterIdFile(profile),
  };
}

export async function forgetClusterId(disk: Disk, profile: Profile): Promise<void> {
  await disk.remove(clusterIdFile(profile)).catch(ignoreCodes("ENOENT"));
}

function clusterIdFile({ name }: Profile): string {
  return `${requireDirectory()}/${name}${CLUSTER_ID_EXTENSION}`;
}

export function selectProfile(disk: Disk, profile: Profile | undefined): Promise<void> {
  return writePrivate(disk, SELECTION_FILE, `${profile?.name ?? NO_PROFILE}\n`);
}

async function writePrivate(disk: Disk, name: string, text: string): Promise<void> {
  const directory = requireDirectory();
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  // A leftover file would keep its permissions.
  await disk.remove(`${directory}/${name}.tmp`).catch(ignoreCodes("ENOENT"));
  await replaceFile(disk, directory, name, [Buffer.from(text)], "private");
}
