import { USER_FILE_BYTES_MAX, type Disk } from "../../host/disk.ts";
import { likelyMistake } from "../../lib/config/mistakes.ts";
import { errorCode, OperationalError, toError } from "../../lib/error.ts";
import {
  decodeProperties,
  mergeProperties,
  placeOf,
  type Properties,
  type Property,
} from "../../lib/java/properties.ts";
import { decodeLeniently } from "../../lib/text/text-file.ts";
import { NEXT_SUFFIX } from "./dynamic-files.ts";
import { withDefaultTrustStore } from "./java-options.ts";
import { readMemberConfig, type MemberFiles, type MemberReading } from "./member-config.ts";

/** The myid file exists, but can't be read. */
export class UnreadableMyId extends OperationalError {}

/**
 * Loads the config file given to zookeeper-server-start, plus myid and the dynamicConfigFile. Values in the file
 * override `options`. Throws ERR_CONFIG_FILE if a file cannot be read, ERR_PROPERTIES if it cannot be parsed, or a
 * ConfigError that lists every problem.
 */
export async function loadMemberConfig(
  disk: Pick<Disk, "readFile">,
  path: string,
  options: Properties = new Map(),
): Promise<MemberReading> {
  const main = withDefaultTrustStore(mergeProperties(options, await load(disk, path)));
  const dataDir = main.get("dataDir")?.value.trim() ?? "";
  const myId = dataDir === "" ? undefined : await readIfExists(disk, `${dataDir}/myid`, UnreadableMyId);
  return readMemberConfig({
    main,
    origin: path,
    myId: myId === undefined ? undefined : decodeLeniently(myId),
    dynamic: await loadDynamic(disk, main.get("dynamicConfigFile"), path + NEXT_SUFFIX),
  });
}

async function loadDynamic(
  disk: Pick<Disk, "readFile">,
  setting: Property | undefined,
  nextPath: string,
): Promise<MemberFiles["dynamic"]> {
  if (setting === undefined) return undefined;
  const path = setting.value.trim();
  const bytes = await readIfExists(disk, path);
  if (bytes !== undefined) {
    const next = await readIfExists(disk, nextPath);
    return {
      lines: decodeProperties(bytes, path),
      version: versionOf(path),
      next: next && decodeProperties(next, nextPath),
    };
  }
  const cause = likelyMistake(setting, { path: true }) ?? "correct dynamicConfigFile";
  throw new OperationalError(
    "ERR_CONFIG_FILE",
    `cannot read ${(setting.written ?? path).trim()}: no such file; ${placeOf(setting)}: ${cause}`,
  );
}

/** `zoo.cfg.dynamic.100000000` → 0x100000000. */
function versionOf(path: string): number {
  const version = /\.([0-9a-fA-F]{1,13})$/.exec(path)?.[1];
  return version === undefined ? 0 : Number.parseInt(version, 16);
}

async function load(disk: Pick<Disk, "readFile">, path: string): Promise<Properties> {
  const bytes = await readIfExists(disk, path);
  if (bytes === undefined) throw new OperationalError("ERR_CONFIG_FILE", `cannot read ${path}: no such file`);
  return decodeProperties(bytes, path);
}

async function readIfExists(
  disk: Pick<Disk, "readFile">,
  path: string,
  Failure = OperationalError,
): Promise<Buffer | undefined> {
  try {
    return await disk.readFile(path, USER_FILE_BYTES_MAX);
  } catch (thrown) {
    if (errorCode(thrown) === "ENOENT") return undefined;
    throw new Failure("ERR_CONFIG_FILE", `cannot read ${path}: ${toError(thrown).message}`, {
      cause: thrown,
    });
  }
}
