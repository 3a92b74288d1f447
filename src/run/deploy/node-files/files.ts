import { OperationalError } from "../../../lib/error.ts";
import type { Properties } from "../../../lib/java/properties.ts";
import { settingsText } from "../../node/config/settings.ts";
import { originalText } from "../adopt/original.ts";
import { brokerServices, isFurther } from "../cluster-file/brokers.ts";
import {
  CONTROLLER,
  membersOf,
  myIdOf,
  type ClusterSpec,
  type Engine,
  type HostSpec,
  type MemberSpec,
  type Service,
} from "../cluster-file/spec.ts";
import { controllerSettings, kraftBrokerSettings } from "../kraft/settings.ts";
import { FILE_BYTES_MAX, myIdPath, settingsPath } from "../layout.ts";
import { brokerEnvironment, furtherSettings } from "./further-brokers.ts";
import { hasReached, SECURED_LATER } from "./securing.ts";
import { brokerSettings, memberSettings } from "./settings.ts";
import { adoptedOf, unitText, type UnitTemplates } from "./units.ts";

export interface NodeFile {
  readonly role: "settings" | "myid" | "unit" | "secret";
  /** The service that reads it. */
  readonly service: Service;
  /** The engine that reads a settings file. */
  readonly engine?: Engine;
  readonly path: string;
  readonly content: string;
  /** The group is that of the services' user. The owner is root, unless only the owner may read the file. */
  readonly mode: number;
  /** Set for a certificate that needs no restart: the port on which a host's first broker presents it. */
  readonly reloadedOnPort?: number;
}

/** The files of one node, the member's first. `members` differs from the file's while the ensemble is changing. */
export function nodeFiles(
  spec: ClusterSpec,
  node: HostSpec,
  units: UnitTemplates,
  members: readonly MemberSpec[] = membersOf(spec),
): NodeFile[] {
  const settings = (service: Service, properties: Properties, mark = ""): NodeFile => ({
    role: "settings",
    service,
    engine: spec.engine,
    path: settingsPath(spec, service),
    content: readable(
      settingsText("deployed", properties) + mark + originalComments(node, service),
      `settings of ${service}`,
    ),
    // Settings can hold passwords.
    mode: 0o640,
  });
  const unit = (service: Service, variables?: ReadonlyMap<string, string>): NodeFile => ({
    role: "unit",
    service,
    path: `/etc/systemd/system/${service}.service`,
    content: readable(unitText(spec, node, service, units, variables), `environment of ${service}`),
    mode: 0o644,
  });
  const mark = spec.securing !== undefined && hasReached(spec.securing, "listening") ? SECURED_LATER : "";
  const own = spec.kraft === undefined ? brokerSettings(spec, node, members) : kraftBrokerSettings(spec, node);
  const broker = [
    ...(node.isController ? [settings(CONTROLLER, controllerSettings(spec, node)), unit(CONTROLLER)] : []),
    ...brokerServices(node).flatMap((service) => [
      settings(service, furtherSettings(spec, node, service, own), mark),
      unit(service, brokerEnvironment(spec, node, service)),
    ]),
    ...(node.brokers > 0 ? jaasCopy(node, "kafka") : []),
  ];
  if (!members.some((member) => member.id === node.id && member.address === node.address)) return broker;
  return [
    settings("zookeeper", memberSettings(spec, node, members)),
    {
      role: "myid",
      service: "zookeeper",
      path: myIdPath(spec),
      content: `${myIdOf(spec, node.id)}\n`,
      mode: 0o644,
    },
    unit("zookeeper"),
    ...jaasCopy(node, "zookeeper"),
    ...broker,
  ];
}

/** Throws ERR_CONFIG for a file of which the next run would read back only a part. */
function readable(content: string, what: string): string {
  if (Buffer.byteLength(content) <= FILE_BYTES_MAX) return content;
  throw new OperationalError(
    "ERR_CONFIG",
    `the ${what} would take more than ${FILE_BYTES_MAX} bytes. Shorten the values in the cluster file`,
  );
}

function originalComments(node: HostSpec, service: Service): string {
  const adopted = isFurther(service) ? undefined : adoptedOf(node, service);
  return adopted === undefined ? "" : originalText(adopted.original);
}

function jaasCopy(node: HostSpec, service: Service): NodeFile[] {
  const jaas = adoptedOf(node, service)?.jaas;
  return jaas?.copy === undefined
    ? []
    : [{ role: "secret", service, path: jaas.path, content: jaas.copy, mode: 0o640 }];
}
