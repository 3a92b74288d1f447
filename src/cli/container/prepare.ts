import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import type { Machine } from "../../container/machine.ts";
import { withFilePaths } from "../../container/named-files.ts";
import { translate } from "../../container/translate.ts";
import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import { splitList } from "../../kafka/config/listeners.ts";
import { errorCode, ignoreOperational } from "../../lib/error.ts";
import { decodeProperties } from "../../lib/properties.ts";
import { installationDirectory } from "../../node/installed/files.ts";
import { inspectContainer } from "./machine.ts";
import { operatorFileTest } from "./operator-files.ts";
import type { PreparedFiles } from "./server-user.ts";

const IMAGE_USER = 1000;

interface Needs {
  readonly directories: readonly string[];
  readonly files: readonly string[];
}

/**
 * Finds the data directories and the files that a server needs, from its config file or else from the variables, and has
 * the privileged step make them usable. It names to the step only the paths that come from the operator.
 * A wrong setting is left for the server to report.
 */
export async function prepare(configFile: string | undefined): Promise<{ user: number; files: PreparedFiles }> {
  // With `user: root` too, only the step opens files as root.
  attempt(() => process.setegid?.(0));
  attempt(() => process.seteuid?.(IMAGE_USER));
  const confined = [join(installationDirectory(), "bin/as-server-user"), String(IMAGE_USER)];
  const files = new Map<string, string>();
  const machine = throughStep((await inspectContainer(confined)).machine, files);
  const isNewContainer = rootStep("state", [])?.toString() === "open\n";
  // The container's command may start a second server, when the step takes no more names.
  const sources = new Set([configFile, ...(isNewContainer ? [undefined, ...configFilesOfCommand()] : [])]);
  for (const source of sources) {
    const named = needsOf(operatorsPart(machine, source, isNewContainer), source);
    if (named !== undefined) rootStep("name", [...named.directories, ...named.files]);
  }
  const needs = needsOf(machine, configFile);
  for (const path of needs?.files ?? []) attempt(() => machine.read(path));
  return { user: Number(rootStep("claim", needs?.directories ?? [])?.toString() ?? IMAGE_USER), files };
}

function configFilesOfCommand(): string[] {
  const command = attempt(() => fs.readFileSync("/proc/1/cmdline", "utf8").replaceAll("\0", " ")) ?? "";
  return command.match(/(?<=-server-start(\.sh)? +(-daemon +)?)[\w./][\w./-]*/g) ?? [];
}

function needsOf(machine: Machine, configFile: string | undefined): Needs | undefined {
  return attempt(() => (configFile === undefined ? needsOfVariables(machine) : needsOfFile(machine, configFile)));
}

function needsOfVariables(machine: Machine): Needs {
  const plan = translate(machine);
  const files: string[] = [];
  withFilePaths(plan, (path) => {
    files.push(path);
    return path;
  });
  return { directories: plan.dataDirectories, files };
}

function needsOfFile(machine: Machine, path: string): Needs {
  const properties = decodeProperties(machine.read(path), path);
  const keys = ["log.dirs", "log.dir", "dataDir", "dataLogDir"];
  return { directories: keys.flatMap((key) => splitList(properties.get(key)?.value ?? "")), files: [] };
}

/** Asks the step where this user is denied, and adds what it reads to `files`. */
function throughStep(machine: Machine, files: Map<string, string>): Machine {
  const outputs = new Map<string, string>();
  const read = (path: string): Buffer => {
    try {
      return machine.read(path);
    } catch (error) {
      const bytes = errorCode(error) === "EACCES" ? rootStep("read", [path]) : undefined;
      if (bytes === undefined) throw error;
      return bytes;
    }
  };
  return {
    ...machine,
    exists(path) {
      try {
        fs.statSync(path);
        return true;
      } catch (error) {
        return errorCode(error) === "EACCES" && rootStep("exists", [path]) !== undefined;
      }
    },
    read(path) {
      const bytes = read(path);
      files.set(path, bytes.toString("base64"));
      return bytes;
    },
    run(command) {
      const output = outputs.get(command) ?? machine.run(command);
      outputs.set(command, output);
      return output;
    },
  };
}

/** The container as if no file that a server can write named a path. So what is read here, the operator has named. */
function operatorsPart(machine: Machine, configFile: string | undefined, isNewContainer: boolean): Machine {
  const isOperators = operatorFileTest(isNewContainer);
  const { ODRADEK_SERVER_PROPERTIES, ODRADEK_ZOOKEEPER_PROPERTIES } = machine.environment;
  const configs = new Set([configFile, ODRADEK_SERVER_PROPERTIES, ODRADEK_ZOOKEEPER_PROPERTIES]);
  return {
    ...machine,
    read(path) {
      rootStep("name", [path]);
      const bytes = machine.read(path);
      if (isOperators(path)) return bytes;
      if (configs.has(path) || /\.(properties|cfg)$/.test(path)) return Buffer.alloc(0);
      // A password or a key stays valid in form.
      return Buffer.from(bytes.toString("latin1").replaceAll(/[/\\]/g, "+"), "latin1");
    },
  };
}

/** The step's output, or undefined if it refuses. See container/root-step. */
function rootStep(
  action: "state" | "name" | "exists" | "read" | "claim",
  paths: readonly string[],
): Buffer | undefined {
  const words = [action, ...paths.map((path) => resolve(path))];
  const { status, stdout } = spawnSync("/usr/libexec/odradek/root-step", words, { maxBuffer: USER_FILE_BYTES_MAX });
  return status === 0 ? stdout : undefined;
}

function attempt<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (error) {
    return ignoreOperational(error);
  }
}
