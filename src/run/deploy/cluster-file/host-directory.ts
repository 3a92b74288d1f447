import { ALL_SERVICES, dataDirectories } from "../layout.ts";
import type { YamlSource } from "../../../lib/config/yaml-source.ts";
import type { ClusterSpec, HostSpec } from "./spec.ts";

/** Checks the keys `host` and `directory` of a section, and returns that host if it exists. */
export function readHostDirectory(
  name: "backup" | "standby",
  { host, directory }: { readonly host: string; readonly directory: string },
  spec: ClusterSpec,
  source: YamlSource,
): HostSpec | undefined {
  const refuse = (key: string, message: string): void => source.addProblem([name, key], message);
  const node = spec.nodes.find(({ id, address }) => [String(id), address].includes(host));
  if (node === undefined) refuse("host", `there is no host ${host}: give the id or the address of one under hosts`);
  if (node?.brokers === 0)
    refuse("host", `host ${host} has no broker, whose settings and login a ${name} uses: choose another host`);

  const clusterPaths = [spec.paths.install, ...ALL_SERVICES.flatMap((service) => dataDirectories(spec, service))];
  const overlapping = clusterPaths.find((path) => overlaps(path, directory));
  if (overlapping !== undefined)
    refuse("directory", `${directory} would mix backups with the files in ${overlapping}: choose another directory`);
  return node;
}

export function overlaps(one: string, other: string): boolean {
  return `${one}/`.startsWith(`${other}/`) || `${other}/`.startsWith(`${one}/`);
}
