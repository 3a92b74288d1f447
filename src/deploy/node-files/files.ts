import {
  CONTROLLER,
  membersOf,
  type ClusterSpec,
  type MemberSpec,
  type NodeSpec,
  type Service,
} from "../cluster-file/spec.ts";
import { controllerSettings, kraftBrokerSettings } from "../kraft/settings.ts";
import { dataDirectories, myIdPath, settingsPath } from "../layout.ts";
import { hasReached, SECURED_LATER } from "./securing.ts";
import { brokerSettings, memberSettings, propertiesText } from "./settings.ts";
import { apacheLogDirectory, unitText, type UnitTemplates } from "./units.ts";

export interface NodeFile {
  readonly role: "settings" | "myid" | "unit" | "secret";
  /** The service that reads it. */
  readonly service: Service;
  readonly path: string;
  readonly content: string;
  /** The group is that of the services' user. The owner is root, unless only the owner may read the file. */
  readonly mode: number;
}

/** The files of one node, the member's first. `members` differs from the file's while the ensemble is changing. */
export function nodeFiles(
  spec: ClusterSpec,
  node: NodeSpec,
  units: UnitTemplates,
  members: readonly MemberSpec[] = membersOf(spec),
): NodeFile[] {
  const settings = (service: Service, content: string): NodeFile => ({
    role: "settings",
    service,
    path: settingsPath(spec, service),
    content,
    // Settings can hold passwords.
    mode: 0o640,
  });
  const unit = (service: Service): NodeFile => ({
    role: "unit",
    service,
    path: `/etc/systemd/system/${service}.service`,
    content: unitText(spec, service, units),
    mode: 0o644,
  });
  const mark = spec.securing !== undefined && hasReached(spec.securing, "listening") ? SECURED_LATER : "";
  const own = spec.kraft === undefined ? brokerSettings(spec, node, members) : kraftBrokerSettings(spec, node);
  const broker = [
    ...(node.isController
      ? [settings(CONTROLLER, propertiesText(controllerSettings(spec, node))), unit(CONTROLLER)]
      : []),
    settings("kafka", propertiesText(own) + mark),
    unit("kafka"),
  ];
  if (!members.some((member) => member.id === node.id && member.address === node.address)) return broker;
  return [
    settings("zookeeper", propertiesText(memberSettings(spec, node, members))),
    {
      role: "myid",
      service: "zookeeper",
      path: myIdPath(spec),
      content: `${node.id}\n`,
      mode: 0o644,
    },
    unit("zookeeper"),
    ...broker,
  ];
}

/** The directories that must exist and belong to the services' user before the service starts. */
export function serviceDirectories(spec: ClusterSpec, service: Service): string[] {
  return [...dataDirectories(spec, service), ...(spec.engine === "apache" ? [apacheLogDirectory(spec, service)] : [])];
}
