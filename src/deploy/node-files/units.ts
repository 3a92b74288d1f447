import type { Disk } from "../../host/disk.ts";
import { CONTROLLER, type ClusterSpec, type Service } from "../cluster-file/spec.ts";
import { dataDirectories } from "../layout.ts";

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

/** With the defaults, this is the shipped unit unchanged. */
export function unitText(spec: ClusterSpec, service: Service, templates: UnitTemplates): string {
  const { paths, user } = spec;
  const data = dataDirectories(spec, service);
  const mounts = new Set([paths.install, ...data]);
  const environment = [...spec.environment[service]].map(([name, value]) => environmentLine(name, value));
  const shipped = service === CONTROLLER ? forController(templates.kafka) : templates[service];
  const template = spec.engine === "apache" ? forApache(shipped, spec, service) : shipped;
  return template
    .replace(/(?<=[ =:])\/opt\/kafka(?=\/(?:bin|config|docs)\/)/g, paths.install)
    .replace(/^RequiresMountsFor=.*/m, `RequiresMountsFor=${[...mounts].join(" ")}`)
    .replace(/^(User|Group)=.*/gm, `$1=${user}`)
    .replace(/^SyslogIdentifier=.*/m, (line) => [line, ...environment].join("\n"));
}

function forController(broker: string): string {
  return broker
    .replace("config/server.properties", "config/controller.properties")
    .replace(/^SyslogIdentifier=.*/m, `SyslogIdentifier=${CONTROLLER}`);
}

function forApache(template: string, spec: ClusterSpec, service: Service): string {
  const name = {
    kafka: "Apache Kafka broker",
    zookeeper: "Apache ZooKeeper member",
    [CONTROLLER]: "Apache Kafka controller",
  }[service];
  const usesController = service === "kafka" && spec.kraft !== undefined && spec.kraft.migration !== "controllers";
  return (
    template
      .replace(/^(?:#|Documentation=|Environment=ODRADEK_|RestartPreventExitStatus=).*\n/gm, "")
      .replace(/^Description=.*/m, `Description=${name}`)
      .replace(/^ExecStart=.*/m, (line) => `${line}\n${environmentLine("LOG_DIR", apacheLogDirectory(spec, service))}`)
      // At a shutdown the broker stops first, since it needs the controllers to hand its partitions over.
      .replace(/^After=.*/m, (line) => (usesController ? `${line} ${CONTROLLER}.service` : line))
      // A JVM that stops cleanly on SIGTERM exits with 143.
      .replace(/^Restart=.*/m, "SuccessExitStatus=143\n$&")
  );
}

function environmentLine(name: string, value: string): string {
  return `Environment="${name}=${value.replace(/["\\]/g, "\\$&").replaceAll("%", "%%")}"`;
}
