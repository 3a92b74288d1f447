import fs from "node:fs";
import { dirname, join, resolve } from "node:path";
import process from "node:process";
import { VOTERS_FILE } from "../../run/container/ensemble-growth.ts";
import type { ContainerPlan, MemberPlan, ServerPlan } from "../../run/container/translate.ts";
import { ConfigError } from "../../lib/config/read.ts";
import { isOperational, OperationalError, toError } from "../../lib/error.ts";
import { placeOf } from "../../lib/java/properties.ts";
import { settingsText } from "../../run/node/config/settings.ts";
import { installationDirectory } from "../../run/node/installed/files.ts";
import { mountOf } from "./mounts.ts";

/** Creates a directory, or says why this user cannot write to it. */
export function prepareDirectory(path: string, mode?: number): void {
  try {
    fs.mkdirSync(path, { recursive: true, mode });
    fs.accessSync(path, fs.constants.W_OK);
  } catch (cause) {
    if (!isOperational(cause)) throw cause;
    let existing = path;
    while (!fs.existsSync(existing)) existing = dirname(existing);
    if (mountOf(fs.realpathSync(existing)).isReadOnly)
      throw new OperationalError(
        "ERR_CONFIG",
        `cannot write to ${path}, which is read-only. Mount a writable volume there, without :ro`,
        { cause },
      );
    const { uid, gid } = fs.statSync(existing);
    const chown = `chown -R ${process.getuid?.()} FOLDER, on the host`;
    const remedy =
      uid === 0
        ? `or give it to that user (${chown})`
        : `change its owner (${chown}), or run the container with user: "${uid}:${gid}"`;
    throw new OperationalError(
      "ERR_CONFIG",
      `user ${process.getuid?.()} cannot write to ${path} (${toError(cause).message}), and ${existing} belongs to ` +
        `${uid}:${gid}. Mount a writable volume there, ${remedy}`,
      { cause },
    );
  }
}

export function writeConfig({ broker, member, security }: ContainerPlan): void {
  const write = (path: string, text: string): void => {
    prepareDirectory(dirname(path), 0o700);
    fs.writeFileSync(path, text, { mode: 0o600 });
  };
  for (const { path, properties, jaas } of [broker, member].filter((server) => server !== undefined)) {
    write(path, settingsText("container", properties));
    if (jaas !== undefined) write(jaas.path, jaas.text);
  }
  if (security !== undefined) write(security.identityPath, security.identity);
}

/** Commands such as odradek status find the node through the image's link `config`, which points into /dev/shm. */
export function linkConfig(runDirectory: string): void {
  const link = join(installationDirectory(), "config");
  if (fs.existsSync(link) || fs.lstatSync(link, { throwIfNoEntry: false }) === undefined) return;
  const usual = fs.readlinkSync(link);
  fs.mkdirSync(dirname(usual), { recursive: true, mode: 0o750 });
  fs.symlinkSync(resolve(runDirectory, "config"), usual);
}

export function writeMembership(plan: MemberPlan): void {
  writeMyId(plan);
  const path = `${plan.properties.get("dataDir")?.value.trim()}/${VOTERS_FILE}`;
  fs.writeFileSync(`${path}.tmp`, `${plan.voters.join(",")}\n`, { flush: true });
  fs.renameSync(`${path}.tmp`, path);
}

/** A member that took another's id over its own data could vote twice. */
function writeMyId({ id, properties }: MemberPlan): void {
  if (id === undefined) return;
  const path = `${properties.get("dataDir")?.value.trim()}/myid`;
  const stored = fs.existsSync(path) ? fs.readFileSync(path, "utf8").trim() : "";
  if (stored === "") fs.writeFileSync(path, `${id}\n`, { flush: true });
  else if (Number(stored) !== id)
    throw new OperationalError(
      "ERR_CONFIG",
      `${path} belongs to member ${stored}, but this container is member ${id}: correct its id, or give it its own volume`,
    );
}

/** Replaces the lines of the generated file, where a message names them, by the variables that they came from. */
export function withVariableNames({ path, properties }: ServerPlan, message: string): string {
  // The first line is a comment.
  const places = [...properties.values()].map(placeOf);
  const [first = "", ...rest] = message.split(`${path}:`);
  const renamed = rest.map((part) => part.replace(/^\d*/, (line) => places[Number(line) - 2] ?? `${path}:${line}`));
  return [first, ...renamed].join("");
}

/** Loads a generated file. Its errors name the variables. */
export async function loadConfig<Loaded>(plan: ServerPlan, load: (path: string) => Promise<Loaded>): Promise<Loaded> {
  try {
    return await load(plan.path);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const problems = error.problems.map(({ keys, message }) => ({ keys, message: withVariableNames(plan, message) }));
    throw new ConfigError("The container's environment", problems);
  }
}
