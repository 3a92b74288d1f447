import { posix } from "node:path";
import { JAAS_FILE_PROPERTY } from "../../../lib/java/jaas-file.ts";
import { javaMonitoring, type JavaMonitoring } from "../../../lib/java/java-monitoring.ts";
import { systemProperties, type Environment } from "../../../lib/java/java-options.ts";
import { ENVIRONMENT_PROPERTIES, unitEnvironment } from "../../../lib/unit-environment.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { FILE_BYTES_MAX } from "../layout.ts";
import { ask, textOf } from "../remote/ask.ts";
import { bash } from "../remote/script.ts";
import type { Ssh } from "../remote/ssh.ts";
import { userPaths } from "../remote/user-paths.ts";

/** How systemd starts a service, whoever wrote its unit. */
export interface Launch {
  readonly user: string;
  /** ExecStart, with drop-ins applied. */
  readonly command: string;
  /** Whether a drop-in sets the command, which a new unit file would then not change. */
  readonly isCommandInDropIn: boolean;
  /** The settings file that the command names. */
  readonly settings: { readonly path: string; readonly bytes: Buffer } | undefined;
  /** From the Environment= lines of the unit and its drop-ins. */
  readonly variables: ReadonlyMap<string, string>;
  /** Those of `variables` that a drop-in sets. */
  readonly dropInVariables: Environment;
  /** The values of the unit's own EnvironmentFile= lines. */
  readonly environmentFiles: readonly string[];
  /** From all environment files. */
  readonly fileVariables: Environment;
  /** The Java options that matter to both engines, and that the running JVM has from elsewhere than the unit. */
  readonly scriptOptions: readonly string[];
  /** All of these together, with `scriptOptions` at the end of KAFKA_OPTS. */
  readonly environment: Environment;
  /** From the unit and the running JVM. */
  readonly monitoring?: readonly JavaMonitoring[];
}

/** Undefined if the server has no such unit. */
export async function readLaunch(
  ssh: Ssh,
  spec: Pick<ClusterSpec, "user">,
  service: string,
): Promise<Launch | undefined> {
  const answers = await ask(
    ssh,
    bash`
      unit=${`${service}.service`}
      value() { systemctl show -p "$1" $unit | cut -d= -f2-; }
      options() {
        group=$(value ControlGroup); [ -n "$group" ] || return
        cat /sys/fs/cgroup{,/systemd}"$group"/cgroup.procs | while read -r pid; do
          tr '\0' '\n' <"/proc/$pid/cmdline" | grep -E '^-(D|javaagent:|agentpath:)'
        done
        true
      }
      say shown systemctl show -p ${`LoadState,User,ExecStart,WorkingDirectory,${ENVIRONMENT_PROPERTIES}`} $unit
      say unit grep EnvironmentFile "$(value FragmentPath)"
      read -ra drop_ins <<<"$(value DropInPaths)"
      say dropIns grep -h '' /dev/null "\${drop_ins[@]}"
      say options options`,
  );
  const text = (key: string): string => textOf(answers, key) ?? "";
  const traces = { shown: text("shown"), unit: text("unit"), dropIns: text("dropIns"), options: text("options") };
  const read = async (path: string): Promise<Buffer | undefined> =>
    (await ask(ssh, bash`${userPaths(spec)}; say file read_file ${path} ${FILE_BYTES_MAX}`)).get("file");
  return launchOf(traces, read);
}

type Traces = Readonly<Record<"shown" | "unit" | "dropIns" | "options", string>>;

export async function launchOf(
  traces: Traces,
  read: (path: string) => Promise<Buffer | undefined>,
): Promise<Launch | undefined> {
  const { shown, unit, dropIns } = traces;
  const value = (key: string): string => new RegExp(`^${key}=(.*)$`, "m").exec(shown)?.[1] ?? "";
  if (value("LoadState") !== "loaded") return undefined;
  const variables = await unitEnvironment(shown, () => Promise.resolve(""));
  const readText = async (path: string): Promise<string> => (await read(path))?.toString() ?? "";
  const fileVariables = await unitEnvironment(shown.replace(/^Environment=.*/m, ""), readText);
  const ofUnit = { ...variables, ...fileVariables };
  const scriptOptions = optionsLackedBy(ofUnit, traces.options.split("\n"));
  const command = commandIn(value("ExecStart"));
  const path = settingsNamedBy(command, value("WorkingDirectory"));
  const bytes = path === undefined ? undefined : await read(path);
  return {
    user: value("User") || "root",
    command,
    isCommandInDropIn: /^\s*ExecStart\s*=/m.test(dropIns),
    settings: path === undefined || bytes === undefined ? undefined : { path, bytes },
    variables: new Map(Object.entries(variables)),
    dropInVariables: Object.fromEntries(Object.entries(variables).filter(([name]) => dropIns.includes(`${name}=`))),
    environmentFiles: unit.match(/(?<=^\s*EnvironmentFile\s*=\s*)-?\/.*\S/gm) ?? [],
    fileVariables,
    scriptOptions,
    monitoring: javaMonitoring(ofUnit, traces.options.split("\n")),
    environment: { ...ofUnit, KAFKA_OPTS: [ofUnit["KAFKA_OPTS"] ?? "", ...scriptOptions].join(" ").trim() },
  };
}

/** `execStart` is as `systemctl show` prints it. */
export function commandIn(execStart: string): string {
  return /argv\[\]=(.*?) ; ignore_errors=/.exec(execStart)?.[1] ?? "";
}

function settingsNamedBy(command: string, workingDirectory: string): string | undefined {
  const named = command.split(/[\s'"]+/).find((word) => /^[\w./+@-]+\.(?:properties|cfg)$/.test(word));
  if (named !== undefined) return posix.resolve("/", workingDirectory, named);
  // The script of ZooKeeper's own download finds the file itself.
  const home = /(\/\S+)\/bin\/zkServer\.sh start/.exec(command)?.[1];
  return home && `${home}/conf/zoo.cfg`;
}

const READ_BY_BOTH_ENGINES =
  /^-D(?:java\.security\.(?:auth|krb5)\.|javax\.net\.ssl\.|jute\.|zookeeper\.(?!log\.|root\.logger|jmx\.))/;

function optionsLackedBy(environment: Environment, running: readonly string[]): string[] {
  const known = systemProperties(environment).map(({ name, value }) => `-D${name}=${value}`);
  const lacked = running.filter((option) => READ_BY_BOTH_ENGINES.test(option) && !known.includes(option));
  // A start script names the file from its own directory, as in bin/../config.
  const normalized = (option: string): string =>
    option.startsWith(`-D${JAAS_FILE_PROPERTY}=`) ? option.replace(/\/.*/, (path) => posix.normalize(path)) : option;
  return [...new Set(lacked.map(normalized))];
}

/** The directory whose start script the command runs. */
export function installationIn(command: string): string | undefined {
  return /(\/[^\s'"]+)\/bin\/(?:kafka|zookeeper)-server-start\.sh/.exec(command)?.[1];
}

/** Whether deploy's unit can take over from a command that names another settings file than deploy's. */
export function isReplaceable({ command, isCommandInDropIn }: Launch, install: string): boolean {
  return !isCommandInDropIn && (installationIn(command) === install || command.includes("/zkServer.sh "));
}

export type FoundFile = Buffer | "missing" | "denied";

/** Reads a file with a service's rights. A user that is yet to be created has those of nobody. */
export async function readAs(ssh: Ssh, user: string, path: string): Promise<FoundFile> {
  const answers = await ask(
    ssh,
    bash`
      ${userPaths({ user })}
      reader=$(id -un ${user} 2>/dev/null) || reader=nobody
      say exists test -e ${path}
      say file run_as "$reader" dd if=${path} iflag=nonblock bs=${FILE_BYTES_MAX} count=1 status=none`,
  );
  return answers.get("file") ?? (answers.has("exists") ? "denied" : "missing");
}
