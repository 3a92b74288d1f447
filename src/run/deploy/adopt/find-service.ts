import { posix } from "node:path";
import { decodeProperties } from "../../../lib/java/properties.ts";
import type { AdoptedService, ClusterSpec } from "../cluster-file/spec.ts";
import { ask, textOf } from "../remote/ask.ts";
import { bash } from "../remote/script.ts";
import type { Ssh } from "../remote/ssh.ts";
import { readAs, readLaunch, type Launch } from "../survey/launch.ts";
import { MAIN_CLASSES, type FoundService, type Starter } from "./found.ts";
import { isLoginOption } from "./kerberos.ts";

/** Finds a broker or a member by the name of its unit, or else by its JVM. */

interface Jvm {
  readonly pid: number;
  readonly user: string;
  readonly directory: string;
  readonly words: readonly string[];
  readonly unit: string | undefined;
  readonly isInContainer: boolean;
}

export async function findService(
  ssh: Ssh,
  spec: ClusterSpec,
  service: AdoptedService,
): Promise<FoundService | undefined> {
  const [own, jvm] = await Promise.all([readLaunch(ssh, spec, service), findJvm(ssh, service)]);
  if (own !== undefined) return serviceOf(await readUnit(ssh, `${service}.service`, jvm), own);
  if (jvm === undefined) return undefined;
  const { pid, directory, unit } = jvm;
  if (jvm.isInContainer) return serviceOf({ kind: "container" }, plainLaunch(jvm.user, "", undefined));

  // A copy of a template would lack the instance's name.
  if (unit !== undefined && !unit.includes("@")) {
    const launch = await readLaunch(ssh, jvm, posix.basename(unit, ".service"));
    if (launch?.settings !== undefined) return serviceOf(await readUnit(ssh, unit, jvm), launch);
  }
  const { script, path, overrides } = startOf(service, jvm);
  const bytes = await readAs(ssh, jvm.user, path);
  const command = [script ?? "java", path, ...overrides].join(" ");
  const environment = {
    KAFKA_OPTS: jvm.words.filter((word) => isLoginOption(/^-D([^=]*)=/.exec(word)?.[1] ?? "")).join(" "),
  };
  const launch = {
    ...plainLaunch(jvm.user, command, typeof bytes === "string" ? undefined : { path, bytes }),
    environment,
  };
  const isFromShell = unit === undefined && script !== undefined;
  return serviceOf(isFromShell ? { kind: "shell", pid, directory } : { kind: "other", pid }, launch);
}

function serviceOf(starter: Starter, launch: Launch): FoundService {
  const { settings } = launch;
  return { starter, launch, properties: settings ? decodeProperties(settings.bytes, settings.path) : new Map() };
}

function plainLaunch(user: string, command: string, settings: Launch["settings"]): Launch {
  const none = { dropInVariables: {}, environmentFiles: [], fileVariables: {}, scriptOptions: [], environment: {} };
  return { user, command, settings, isCommandInDropIn: false, variables: new Map(), ...none };
}

/** The start scripts name the jars from their own directory: Kafka's in bin/../libs, and ZooKeeper's in bin/../lib. */
export function startOf(
  service: AdoptedService,
  { words, directory }: Pick<Jvm, "words" | "directory">,
): { script: string | undefined; path: string; overrides: string[] } {
  const [file = "", ...overrides] = words.slice(words.indexOf(MAIN_CLASSES[service]) + 1);
  const classPath = words[words.indexOf("-cp") + 1] ?? "";
  const scriptBeside = (jars: string, name: string): string | undefined => {
    const bin = new RegExp(String.raw`(?:^|:)([^:]+)/\.\./${jars}/`).exec(classPath)?.[1];
    return bin && posix.resolve(directory, bin, name);
  };
  const ofZooKeeper = service === "zookeeper" ? scriptBeside("lib", "zkServer.sh start-foreground") : undefined;
  const script = scriptBeside("libs", `${service}-server-start.sh`) ?? ofZooKeeper;
  return { script, path: posix.resolve(directory, file), overrides };
}

async function readUnit(ssh: Ssh, name: string, jvm: Jvm | undefined): Promise<Starter> {
  const answers = await ask(
    ssh,
    bash`
      value() { systemctl show -p "$1" -- ${name} | cut -d= -f2-; }
      say files value FragmentPath,DropInPaths
      say dependents value RequiredBy,BoundBy,WantedBy
      running() { for one in $(value RequiredBy,BoundBy); do if systemctl is-active -q -- "$one"; then echo "$one"; fi; done; }
      say running running
      say private value PrivateTmp
      say active systemctl is-active -- ${name}`,
  );
  const servicesIn = (key: string): string[] => textOf(answers, key)?.match(/\S+\.service\b/g) ?? [];
  const isStray = !answers.has("active") && jvm?.unit !== name;
  return {
    kind: "unit",
    name,
    files: textOf(answers, "files")?.match(/\S+/g) ?? [],
    hasPrivateTmp: textOf(answers, "private") === "yes",
    dependents: servicesIn("dependents"),
    runningDependents: servicesIn("running"),
    strayPid: isStray ? jvm?.pid : undefined,
  };
}

async function findJvm(ssh: Ssh, service: AdoptedService): Promise<Jvm | undefined> {
  const answers = await ask(
    ssh,
    bash`
      if read -r file < <(grep -lszxFf <(echo ${MAIN_CLASSES[service]}) /proc/[0-9]*/cmdline); then
        process=$(dirname "$file")
        say pid basename "$process"
        say user stat -c %U "$process"
        say directory readlink "$process/cwd"
        say words cat "$file"
        say groups cat "$process/cgroup"
        say onHost test "$process/root" -ef /
      fi`,
  );
  if (!answers.has("words")) return undefined;
  const text = (key: string): string => textOf(answers, key) ?? "";
  return {
    pid: Number(text("pid")),
    user: text("user"),
    directory: text("directory") || "/",
    words: text("words").split("\0").filter(Boolean),
    unit: /^\d+:(?:name=systemd)?:.*\/(?!(?:sshd?|crond?|rc-local)[.@])([\w@.-]+\.service)$/m.exec(text("groups"))?.[1],
    isInContainer: !answers.has("onHost"),
  };
}
