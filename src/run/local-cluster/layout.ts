import { parse } from "node:path";
import { isWildcardAddress } from "../../host/net.ts";
import { hasTag, type ConfigNote } from "../../lib/config/read.ts";
import { UsageError } from "../../lib/error.ts";
import { nodeSettings, settingsText } from "../node/config/settings.ts";
import type { NodeSpec } from "../node/config/spec.ts";
import { securityIn } from "../node/security/settings.ts";
import { nodeDirectory, nodePaths } from "./node-paths.ts";

export const DEFAULT_KAFKA_PORT = 9092;
/** A directory holds a cluster if it has this file. */
export const CLUSTER_FILE = "odradek.json";

/** A port that a node opens, and the flag that chose it. */
export interface Listen {
  readonly host: string;
  readonly port: number;
  readonly flag: string;
}

/** The flags of `odradek up`, with defaults applied. Node i uses each first port plus i - 1. */
export interface ClusterPlan {
  /** Absolute. */
  readonly directory: string;
  readonly nodes: number;
  readonly kafkaPort: number;
  readonly zookeeperPort: number;
  readonly quorumPort: number;
  readonly electionPort: number;
  /** Undefined: no metrics are served. */
  readonly metricsPort: number | undefined;
  /** A name or an address to listen on; 0.0.0.0 and :: stand for all of the machine's. */
  readonly host: string;
  /** The host advertised to clients, if it is not `host`. */
  readonly advertise: string | undefined;
  /** Whether every port needs credentials. */
  readonly secure?: boolean | undefined;
}

export type PortKind = "kafkaPort" | "zookeeperPort" | "quorumPort" | "electionPort" | "metricsPort";

export interface NodePlan extends Readonly<Record<Exclude<PortKind, "metricsPort">, number>> {
  /** broker.id and the content of myid: 1, 2, … */
  readonly id: number;
  /** Absolute. */
  readonly directory: string;
  readonly metricsPort: number | undefined;
}

export interface PlannedFile {
  /** Absolute. */
  readonly path: string;
  readonly text: string;
}

export const portFlags: Readonly<Record<PortKind, string>> = {
  kafkaPort: "--kafka-port",
  zookeeperPort: "--zookeeper-port",
  quorumPort: "--quorum-port",
  electionPort: "--election-port",
  metricsPort: "--metrics-port",
};

const portKinds: readonly PortKind[] = ["kafkaPort", "zookeeperPort", "quorumPort", "electionPort", "metricsPort"];

const PORT_MAX = 65_535;

/** The nodes in ascending order of id. Throws ERR_USAGE, naming the flag, for an invalid plan. */
export function planNodes(plan: ClusterPlan): NodePlan[] {
  checkPlan(plan);
  return Array.from({ length: plan.nodes }, (_, index) => ({
    id: index + 1,
    directory: nodeDirectory(plan.directory, index + 1),
    kafkaPort: plan.kafkaPort + index,
    zookeeperPort: plan.zookeeperPort + index,
    quorumPort: plan.quorumPort + index,
    electionPort: plan.electionPort + index,
    metricsPort: plan.metricsPort === undefined ? undefined : plan.metricsPort + index,
  }));
}

/** The ports that a plan's nodes open. Throws as `planNodes`. */
export function planListens(plan: ClusterPlan): Listen[] {
  const ofMembers: readonly PortKind[] = plan.nodes === 1 ? [] : ["quorumPort", "electionPort"];
  return planNodes(plan).flatMap((node) => {
    const listen = (kind: PortKind, host: string): Listen[] =>
      node[kind] === undefined ? [] : [{ flag: portFlags[kind], host, port: node[kind] }];
    return [
      ...listen("kafkaPort", plan.host),
      ...listen("zookeeperPort", plan.host),
      ...ofMembers.flatMap((kind) => listen(kind, peerHost(plan))),
      ...listen("metricsPort", plan.host),
    ];
  });
}

/** A secure node's keys and passwords. */
export function securityDirectory(ofNode: string): string {
  return `${ofNode}/security`;
}

/** A secure cluster's client files. */
export function clientsDirectory(directory: string): string {
  return `${directory}/clients`;
}

export function nodeCountWarnings(nodes: number): string[] {
  if (nodes === 1) return [];
  if (nodes === 2) return ["--nodes 2: ZooKeeper loses its quorum if either node fails; 3 nodes tolerate one failure"];
  return nodes % 2 === 0
    ? [`--nodes ${nodes}: an ensemble of ${nodes} tolerates no more failures than one of ${nodes - 1}`]
    : [];
}

/** The directories created inside a node's directory; its member and broker create the rest. */
export const nodeDirectories = ["config", "zookeeper", "log/zookeeper", "logs"] as const;

/** A member would blame its file for the number of nodes, which `nodeCountWarnings` has already explained. */
export function isNodeCountWarning(warning: ConfigNote): boolean {
  return hasTag(warning, "voter-count");
}

/** A node's configuration, which is the user's to edit once it is written. Throws as `planNodes`. */
export function nodeFiles(plan: ClusterPlan, node: NodePlan): readonly PlannedFile[] {
  const { id, directory } = node;
  const spec = specOf(plan, node);
  const { zookeeperProperties, serverProperties } = nodePaths(plan.directory, id);
  return [
    { path: zookeeperProperties, text: settingsText("local", nodeSettings(spec, "member")) },
    { path: serverProperties, text: settingsText("local", nodeSettings(spec, "broker")) },
    { path: `${directory}/zookeeper/myid`, text: `${id}\n` },
  ];
}

function specOf(plan: ClusterPlan, { id, directory, kafkaPort, zookeeperPort, metricsPort }: NodePlan): NodeSpec {
  const ensemble = planNodes(plan).map((peer) => ({ ...peer, host: peerHost(plan) }));
  const bound = isWildcardAddress(plan.host) ? undefined : plan.host;
  return {
    kind: "local",
    source: { origin: "the flags", line: undefined },
    security: plan.secure === true ? securityIn(securityDirectory(directory)) : undefined,
    broker: {
      id,
      listener: { host: plan.host, port: kafkaPort },
      advertised: { host: plan.advertise ?? plan.host, port: kafkaPort },
      logDirs: [`${directory}/logs`],
      zookeeper: { servers: ensemble.map((peer) => ({ host: peer.host, port: peer.zookeeperPort })), chroot: "" },
      replication: { brokers: plan.nodes },
      metrics: metricsPort === undefined ? undefined : { host: bound, port: metricsPort },
    },
    member: {
      dataDir: `${directory}/zookeeper`,
      dataLogDir: `${directory}/log/zookeeper`,
      client: { host: bound, port: zookeeperPort },
      ensemble,
    },
  };
}

/** The host at which the nodes, all on one machine, reach each other. */
function peerHost(plan: ClusterPlan): string {
  return isWildcardAddress(plan.host) ? "localhost" : plan.host;
}

function checkPlan(plan: ClusterPlan): void {
  const { nodes, host, advertise, directory } = plan;
  const expect = (holds: boolean, message: string): void => {
    if (!holds) throw new UsageError(message);
  };
  // myid is at most 254 where extended types are on, and broker.id must stay below reserved.broker.max.id.
  expect(
    Number.isInteger(nodes) && nodes >= 1 && nodes <= 254,
    `--nodes ${nodes}: expected a whole number from 1 to 254`,
  );
  expect(
    !directory.includes(","),
    `--dir ${directory}: the path cannot contain a comma, because log.dirs is a comma-separated list`,
  );
  expect(
    plan.secure !== true || !/[:}]/.test(directory.slice(parse(directory).root.length)),
    `--dir ${directory}: with --secure the path cannot contain : or }, because config providers cannot read it`,
  );
  expect(
    plan.secure !== true || plan.metricsPort === undefined,
    "--metrics-port cannot be used with --secure: metrics need no credentials, and name topics and groups",
  );
  const kinds = portKinds.filter((kind) => plan[kind] !== undefined);
  for (const kind of kinds) {
    const first = plan[kind] ?? 0;
    expect(
      Number.isInteger(first) && first >= 1 && first <= PORT_MAX,
      `${portFlags[kind]} ${first}: expected a whole number from 1 to ${PORT_MAX}`,
    );
    expect(
      first + nodes - 1 <= PORT_MAX,
      `${portFlags[kind]} ${first}: node ${nodes} would get port ${first + nodes - 1}, but the highest port is ${PORT_MAX}`,
    );
  }
  for (const [index, kind] of kinds.entries()) {
    for (const other of kinds.slice(index + 1)) {
      const apart = Math.abs((plan[kind] ?? 0) - (plan[other] ?? 0)) >= nodes;
      expect(
        apart,
        `${portFlags[kind]} ${plan[kind]} and ${portFlags[other]} ${plan[other]}: ` +
          `nodes use consecutive ports, so the two ranges overlap with ${nodes} nodes`,
      );
    }
  }
  const sound = /^[0-9a-zA-Z\-%._:]+$/;
  expect(sound.test(host), `--host ${host}: expected a name or an address`);
  expect(advertise === undefined || sound.test(advertise), `--advertise ${advertise}: expected a name or an address`);
  expect(
    advertise === undefined || !isWildcardAddress(advertise),
    `--advertise ${advertise}: clients cannot connect to this address; give one at which they reach this machine`,
  );
  expect(
    !isWildcardAddress(host) || advertise !== undefined,
    `--host ${host}: listens on all addresses, so give the one that clients connect to, such as --advertise 192.168.1.5`,
  );
}
