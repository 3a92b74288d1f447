import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import type { FileLock } from "../../host/disk.ts";
import { realDisk } from "../../host/real/disk.ts";
import { absolutePath, realPath } from "../../host/real/system.ts";
import { resolveVariables } from "../../lib/config/providers.ts";
import { errorCode, ignoreCodes, isOperational, OperationalError, plainMessage, toError } from "../../lib/error.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { decodeProperties, placeOf, quoteProperty, type Properties, type Property } from "../../lib/java/properties.ts";

/**
 * Resets a node directory: removes all broker and ZooKeeper data, and keeps config and myid. Returns the removed paths.
 *
 * Throws ERR_FRESH, before removing anything, if it is not a node directory, if its files name directories outside it
 * (a copy whose paths still lead to the original), or if a process is using it.
 */
export async function freshen(nodeDirectory: string, { dryRun = false } = {}): Promise<string[]> {
  const directory = await realPath(nodeDirectory).catch((error: unknown) => {
    throw new OperationalError("ERR_FRESH", `${nodeDirectory} cannot be read: ${plainMessage(toError(error))}`, {
      cause: error,
    });
  });
  const server = await readProperties(`${directory}/config/server.properties`);
  const member = await readProperties(`${directory}/config/zookeeper.properties`);
  if (server === undefined && member === undefined) {
    throw new OperationalError(
      "ERR_FRESH",
      `${directory} is not a node directory: it has neither config/server.properties nor config/zookeeper.properties`,
    );
  }
  const inside = (property: Property | undefined, names: readonly string[]): Promise<string[]> =>
    insideOf([directory, absolutePath(nodeDirectory)], property, names);
  const logDirs = server?.get("log.dirs") ?? server?.get("log.dir");
  const dataDir = member?.get("dataDir");
  const dataLogDir = member?.get("dataLogDir");
  const data = [
    ...(await inside(dataDir, [dataDir?.value ?? "zookeeper"])),
    ...(await inside(dataLogDir, [dataLogDir?.value ?? "log/zookeeper"])),
  ];
  const logs = await inside(logDirs, (logDirs?.value ?? "logs").split(","));
  for (const path of logs) {
    const kept = [`${directory}/config`, ...data].find((other) => `${other}/`.startsWith(`${path}/`));
    if (kept !== undefined)
      throw new OperationalError(
        "ERR_FRESH",
        `${settingOf(logDirs, path)}: ${kept} is inside it and is not a log directory; nothing was removed`,
      );
  }
  const locks = await lockAll([...logs, ...data]);
  try {
    const removed: string[] = [];
    for (const path of data) pushAll(removed, await removeFrom(path, (name) => name === "version-2", dryRun));
    for (const path of logs) pushAll(removed, await removeFrom(path, (name) => name !== LOCK_FILE, dryRun));
    return removed;
  } finally {
    for (const lock of locks) await lock.release();
  }
}

const LOCK_FILE = ".lock";
const META_PROPERTIES_FILE = "meta.properties";

async function readProperties(path: string): Promise<Properties | undefined> {
  try {
    const sources = {
      readFile: (file: string) => realDisk.readFile(file, USER_FILE_BYTES_MAX),
      environment: process.env,
    };
    return await resolveVariables(
      decodeProperties(await realDisk.readFile(path, USER_FILE_BYTES_MAX), path),
      path,
      sources,
    );
  } catch (error) {
    if (errorCode(error) === "ENOENT" || errorCode(error) === "ENOTDIR") return undefined;
    throw new OperationalError("ERR_FRESH", `${path} cannot be read: ${plainMessage(toError(error))}`, {
      cause: error,
    });
  }
}

/** The setting's directories that exist. `node` is the node's directory, both resolved and as given. */
async function insideOf(
  node: readonly string[],
  property: Property | undefined,
  names: readonly string[],
): Promise<string[]> {
  const found: string[] = [];
  for (const name of names.map((each) => each.trim()).filter((each) => each !== "")) {
    const path = absolutePath(node[0] ?? "", name);
    // A path that does not exist is checked as written.
    const real = await realPath(path)
      .catch(ignoreCodes("ENOENT", "ENOTDIR"))
      .catch((error: unknown) => {
        if (!isOperational(error)) throw error;
        throw new OperationalError(
          "ERR_FRESH",
          `${settingOf(property, path)}: ${toError(error).message}. Correct the path; nothing was removed`,
        );
      });
    if (!node.some((directory) => (real ?? path).startsWith(`${directory}/`))) {
      throw new OperationalError(
        "ERR_FRESH",
        `${settingOf(property, path)}: ${path} is outside ${node[0]} and may belong to another node. ` +
          "Correct the path, or empty that directory by hand; nothing was removed",
      );
    }
    if (real !== undefined) found.push(real);
  }
  return found;
}

function settingOf(property: Property | undefined, path: string): string {
  return property === undefined ? path : `${placeOf(property)}: ${quoteProperty(property)}`;
}

async function lockAll(directories: readonly string[]): Promise<FileLock[]> {
  const locks: FileLock[] = [];
  for (const directory of new Set(directories)) {
    const lock = await realDisk.lock(`${directory}/${LOCK_FILE}`);
    if (lock === undefined) {
      for (const taken of locks) await taken.release();
      throw new OperationalError(
        "ERR_FRESH",
        `${directory} is in use by a running process: stop the node first; nothing was removed`,
      );
    }
    locks.push(lock);
  }
  return locks;
}

/** Removes meta.properties last, so that after an interruption the node is still refused and this can be repeated. */
async function removeFrom(directory: string, goes: (name: string) => boolean, dryRun: boolean): Promise<string[]> {
  const entries = (await realDisk.readDirectory(directory))
    .filter(({ name }) => goes(name))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  if (dryRun) return entries.map(({ name }) => `${directory}/${name}`);
  const last = (name: string): number => Number(name === META_PROPERTIES_FILE);
  const removed: string[] = [];
  for (const { name } of entries.toSorted((a, b) => last(a.name) - last(b.name))) {
    const path = `${directory}/${name}`;
    if (name === META_PROPERTIES_FILE) await realDisk.syncDirectory(directory);
    await realDisk.removeDirectory(path);
    removed.push(path);
  }
  await realDisk.syncDirectory(directory);
  return removed;
}
