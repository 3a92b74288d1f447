import type { Disk } from "../../../host/disk.ts";
import { withoutScriptJars } from "../adopt/class-path.ts";
import { baseOf } from "../cluster-file/brokers.ts";
import { CONTROLLER, type Adopted, type ClusterSpec, type HostSpec, type Service } from "../cluster-file/spec.ts";
import { dataDirectories, settingsFile } from "../layout.ts";

/** The units that the package ships, which are written for the guide's layout and Odradek's engine. */
export type UnitTemplates = Readonly<Record<"kafka" | "zookeeper", string>>;

export async function readUnitTemplates(disk: Pick<Disk, "readFile">, packageRoot: string): Promise<UnitTemplates> {
  const read = async (service: Service): Promise<string> =>
    (await disk.readFile(`${packageRoot}/systemd/${service}.service`)).toString();
  return { kafka: await read("kafka"), zookeeper: await read("zookeeper") };
}

/** Where Apache's servers write their own logs. Their default is logs/, which is the broker's data in this layout. */
export function apacheLogDirectory({ paths }: ClusterSpec, service: Service): string {
  return `${paths.install}/log/apache-${service}`;
}

/** The directories that must exist and belong to the services' user before the service starts. */
export function serviceDirectories(spec: ClusterSpec, service: Service): string[] {
  return [...dataDirectories(spec, service), ...(spec.engine === "apache" ? [apacheLogDirectory(spec, service)] : [])];
}

export function adoptedOf({ adopted }: HostSpec, service: Service): Adopted | undefined {
  const base = baseOf(service);
  return base === CONTROLLER ? undefined : adopted?.[base];
}

/** The cluster file's variables, and those that an adopted service keeps. */
export function variablesOf(spec: ClusterSpec, node: HostSpec, service: Service): Map<string, string> {
  return withoutScriptJars([...(adoptedOf(node, service)?.variables ?? []), ...spec.environment[baseOf(service)]]);
}

/** With the defaults, this is the shipped unit unchanged. */
export function unitText(
  spec: ClusterSpec,
  node: HostSpec,
  service: Service,
  templates: UnitTemplates,
  variables: ReadonlyMap<string, string> = variablesOf(spec, node, service),
): string {
  const { paths, user } = spec;
  const data = dataDirectories(spec, service);
  const mounts = new Set([paths.install, ...data]);
  const environment = [
    ...[...variables].map(([name, value]) => environmentLine(name, value)),
    ...(adoptedOf(node, service)?.original.environmentFiles ?? []).map((path) => `EnvironmentFile=${path}`),
  ];
  // ProtectSystem makes all of /usr read-only.
  const writable = serviceDirectories(spec, service).filter((path) => path.startsWith("/usr/"));
  const shipped = service === "zookeeper" ? templates.zookeeper : renamed(templates.kafka, service);
  const template = spec.engine === "apache" ? forApache(shipped, spec, service) : shipped;
  return template
    .replace(/(?<=[ =:])\/opt\/kafka(?=\/(?:bin|config|docs)\/)/g, paths.install)
    .replace(/^RequiresMountsFor=.*/m, `RequiresMountsFor=${[...mounts].join(" ")}`)
    .replace(/^ProtectSystem=.*/m, (line) => [line, ...writable.map((path) => `ReadWritePaths=-${path}`)].join("\n"))
    .replace(/^(User|Group)=.*/gm, `$1=${user}`)
    .replace(/^SyslogIdentifier=.*/m, (line) => [line, ...environment].join("\n"));
}

function renamed(broker: string, service: Service): string {
  return broker
    .replace("config/server.properties", settingsFile(service))
    .replace(/^SyslogIdentifier=.*/m, `SyslogIdentifier=${service}`);
}

function forApache(template: string, spec: ClusterSpec, service: Service): string {
  const name = {
    kafka: "Apache Kafka broker",
    zookeeper: "Apache ZooKeeper member",
    [CONTROLLER]: "Apache Kafka controller",
  }[baseOf(service)];
  const usesController = service === "kafka" && spec.kraft !== undefined && spec.kraft.migration !== "controllers";
  return template
    .replace(/^(?:#|Documentation=|Environment=ODRADEK_|RestartPreventExitStatus=).*\n/gm, "")
    .replace(/^Description=.*/m, `Description=${name}`)
    .replace(/^ExecStart=.*/m, (line) => `${line}\n${environmentLine("LOG_DIR", apacheLogDirectory(spec, service))}`)
    // At a shutdown the broker stops first, since it needs the controllers to hand its partitions over.
    .replace(/^After=.*/m, (line) => (usesController ? `${line} ${CONTROLLER}.service` : line))
    // A JVM that stops cleanly on SIGTERM exits with 143.
    .replace(/^Restart=.*/m, "SuccessExitStatus=143\n$&");
}

function environmentLine(name: string, value: string): string {
  return `Environment="${name}=${value.replace(/["\\]/g, "\\$&").replaceAll("%", "%%")}"`;
}
