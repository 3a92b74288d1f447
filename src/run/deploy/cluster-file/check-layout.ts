import { maxOf } from "../../../lib/collections/lists.ts";
import { BRIDGE_TARBALL } from "../kraft/versions.ts";
import { dataDirectories } from "../layout.ts";
import { internalPort } from "../node-files/securing.ts";
import { brokerHosts, brokerServices, isFurther } from "./brokers.ts";
import { ID_MAX } from "./schema.ts";
import type { KeyPath, YamlSource } from "../../../lib/config/yaml-source.ts";
import { myIdOf, type ClusterSpec } from "./spec.ts";

/** What the two engines' tarballs put in the installation. An upgrade or a change of engine replaces these. */
const PROGRAM_FOLDERS =
  /^\/(?:\.backup-programs|\.registry|bin|config|dist|docs|libs|licenses|node_modules|runtime|site-docs|systemd)(?:\/|$)/;

/** Adds the problems that involve several keys of the file. */
export function checkLayout(spec: ClusterSpec, source: YamlSource): void {
  const requireDistinct = (entries: readonly (readonly [KeyPath, string | number | undefined])[]): void => {
    const seen = new Map<string, KeyPath>();
    for (const [path, value] of entries) {
      if (value === undefined) continue;
      const text = String(value).toLowerCase();
      const first = seen.get(text);
      if (first === undefined) seen.set(text, path);
      else if (first[0] === "hosts")
        source.addProblem(path, `the host on line ${source.lineOf(first)} also has ${value}: each needs its own`);
      else source.addProblem(path, `${value} is also the value of ${first.join(".")}: each needs its own`);
    }
  };
  const { nodes, ports, replicas = 1 } = spec;
  const withBrokers = brokerHosts(spec);
  requireDistinct(nodes.map((node, index) => [["hosts", index, "id"], node.id]));
  requireDistinct(nodes.map((node, index) => [["hosts", index, "address"], node.address]));
  if (source.problems.length === 0)
    requireDistinct(nodes.map((node, index) => [["hosts", index, "ssh"], node.sshHost]));
  requireDistinct(
    Object.entries({ ...ports, internal: internalPort(spec) })
      .filter(([name]) => name !== "controller" || spec.kraft !== undefined)
      .map(([name, port]): [KeyPath, number | undefined] => [["ports", name], port])
      .concat(withBrokers[0]?.listeners?.map(({ name, port }) => [["listeners", name, "port"], port]) ?? [])
      .toSorted(([a], [b]) => source.lineOf(a) - source.lineOf(b)),
  );

  for (const [index, node] of nodes.entries()) {
    if (nodes.length > 1 && /^(?:localhost|127\.[\d.]+|::1)$/i.test(node.address))
      source.addProblem(["hosts", index, "address"], "the other servers can't reach this one at a loopback address");
    const myId = myIdOf(spec, node.id);
    const isMyIdInRange = myId >= 0 && myId <= ID_MAX;
    if (node.isMember && !isMyIdInRange)
      source.addProblem(
        ["hosts", index, "id"],
        `with zookeeperIdOffset, its myid would be ${myId}: expected 0 to ${ID_MAX}`,
      );
    const twice = spec.unset?.filter((name) => node.settings.has(name) || node.zookeeperSettings.has(name)) ?? [];
    if (twice.length > 0 && source.problems.length === 0)
      source.addProblem(["unset"], `this file also sets ${twice.join(", ")}: keep one of the two`);
    if (node.brokers > 1 && spec.kraft !== undefined)
      source.addProblem(
        ["hosts", index, "brokers"],
        "with KRaft, a host runs one broker: remove this line and deploy without kraft: " +
          "true, which drains the further brokers, and then go on to KRaft",
      );
    if (node.brokers === 0 && node.votes === false)
      source.addProblem(
        ["hosts", index, "brokers"],
        `this host would run nothing: remove it, or give it a broker or a ${spec.kraft ? "controller" : "ZooKeeper member"}`,
      );
    if (node.brokers > 0 && node.rack === undefined && withBrokers.some((other) => other.rack !== undefined))
      source.addProblem(
        ["hosts", index, "rack"],
        "missing: Kafka creates no topic while only some brokers have a rack",
      );
  }
  if (withBrokers.length === 0)
    source.addProblem(["hosts"], "no host runs a broker: remove brokers: 0 from at least one");
  else if (replicas > withBrokers.length)
    source.addProblem(["replicas"], `expected at most ${withBrokers.length}, the number of hosts with a broker`);
  if (spec.kraft !== undefined && spec.engine !== "apache")
    source.addProblem(
      ["kraft"],
      "KRaft needs engine: apache, and there is no way back from it: see docs/operate/kafka-4.md",
    );
  if (spec.kraft !== undefined && !nodes.some((node) => node.isController))
    source.addProblem(["hosts"], "no host runs a controller: set controller: true for at least one");
  if (spec.kraft === undefined && !nodes.some((node) => node.isMember))
    source.addProblem(["hosts"], "no host runs a ZooKeeper member: remove zookeeper: false from at least one");
  if (spec.engine === "apache" && spec.tarball === undefined)
    source.addProblem(["engine"], `Apache's engine needs a line such as tarball: ${BRIDGE_TARBALL}`);
  checkDirectories(spec, source);
}

function checkDirectories(spec: ClusterSpec, source: YamlSource): void {
  const { paths, kraft } = spec;
  const brokers = brokerServices({ brokers: maxOf(spec.nodes.map((node) => node.brokers)) });
  const logDirs = brokers.flatMap((service) => (isFurther(service) ? dataDirectories(spec, service) : paths.logDirs));
  const contains = (outer: string, inner: string): boolean => `${inner}/`.startsWith(`${outer}/`);
  const directories: [KeyPath, string][] = [
    ...logDirs.map((path, index): [KeyPath, string] => [["paths", "logDirs", index % paths.logDirs.length], path]),
    [["paths", "zookeeperData"], paths.zookeeperData],
    [["paths", "zookeeperLog"], paths.zookeeperLog],
  ];
  if (kraft !== undefined) directories.push([["paths", "controllerData"], paths.controllerData]);
  const exclusive = [...logDirs.entries(), ...(kraft ? [[directories.length - 1, paths.controllerData] as const] : [])];
  const isDerived = (at: number): boolean => at >= paths.logDirs.length && at < logDirs.length;
  for (const [index, [key, path]] of directories.entries()) {
    // A broker takes every directory in a log directory for a partition.
    const [outerAt = 0, logDir] = exclusive.find(([at, other]) => at !== index && contains(other, path)) ?? [];
    const inProgram = contains(paths.install, path) && PROGRAM_FOLDERS.test(path.slice(paths.install.length));
    if (contains(path, paths.install) || inProgram)
      source.addProblem(key, `${path} would mix data with the program in ${paths.install}: choose another directory`);
    else if (logDir !== undefined && isDerived(outerAt))
      source.addProblem(
        key,
        `${path} is in ${logDir}, where broker ${Math.floor(outerAt / paths.logDirs.length) + 1} ` +
          "of a host keeps its logs: choose another directory",
      );
    else if (logDir !== undefined && !(isDerived(index) && logDir === path))
      source.addProblem(key, `${path} is in the log directory ${logDir}, which can hold nothing else`);
  }
}
