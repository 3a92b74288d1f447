import type { Host } from "../../host/host.ts";
import { decodeBackupRecord } from "../../kafka/znodes/backup.ts";
import { decodeBrokerRegistration, type BrokerRegistration } from "../../kafka/znodes/broker.ts";
import { decodeClusterId } from "../../kafka/znodes/cluster.ts";
import { decodeObservations, type HealthReport } from "../../kafka/znodes/health.ts";
import { incarnationOfPath, paths } from "../../kafka/znodes/paths.ts";
import { decodeStandbyRecord, standbyPaths } from "../../kafka/znodes/standby.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { decodeOrder, ORDERS_PATH, type ReplacementOrder } from "../../lib/network/replacement-order.ts";
import { errorCode, isOperational, toError } from "../../lib/error.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { ErrorCode } from "../../zookeeper/client/vocabulary.ts";
import { withToolSession, type ToolSession } from "../zookeeper/tool-session.ts";
import { backupAges, type BackupAges } from "./backup-age.ts";
import type { ServerLine } from "./facts.ts";
import type { SurveyGap } from "./gaps.ts";
import { standbyLag, type StandbyLag } from "./standby-lag.ts";
import { readDeletions, type DeletionFacts } from "./survey-deletions.ts";
import { readStranded, type StrandedPartitions } from "./survey-stateless.ts";

export interface Znodes {
  readonly clusterId: string | undefined;
  readonly brokers: readonly BrokerRegistration[];
  readonly reports: readonly HealthReport[];
  readonly orders: readonly ReplacementOrder[];
  readonly backup: BackupAges | undefined;
  readonly isBackupZnodeMalformed: boolean;
  /** Those that have not taken over. Undefined if there are none. */
  readonly standbys: readonly StandbyLag[] | undefined;
  readonly stranded: StrandedPartitions;
  readonly deletions: DeletionFacts;
  /** Empty for a standalone member. */
  readonly servers: readonly ServerLine[];
}

const REFUSALS = new Set<number | undefined>([
  ErrorCode.noAuth,
  ErrorCode.authFailed,
  ErrorCode.sessionClosedRequireSaslAuth,
]);

interface ZnodeOptions {
  readonly chroot: string;
  readonly timeoutMs: number;
  readonly security: ZooKeeperSecurity | undefined;
  /** Gets an entry if the read fails. */
  readonly gaps: SurveyGap[];
}

/** Reads what ZooKeeper knows of the cluster from members that serve. Undefined if it can't be read in time. */
export async function readZnodes(
  host: Host,
  members: readonly Address[],
  options: ZnodeOptions,
): Promise<Znodes | undefined> {
  if (members.length === 0) return undefined;
  // The session has no chroot, because the ensemble's configuration is outside it.
  const connect = members.map(formatAddress).join(",");
  const { security, timeoutMs, gaps } = options;
  try {
    return await withToolSession(host, { connect, security, waitMs: 2 * timeoutMs }, (client) =>
      readInSession(host, client, options),
    );
  } catch (error) {
    if (!isOperational(error)) throw error;
    gaps.push({ part: "znodes", isRefused: false, reason: toError(error).message });
    return undefined;
  }
}

async function readInSession(
  host: Host,
  client: ToolSession,
  { chroot, gaps }: ZnodeOptions,
): Promise<Znodes | undefined> {
  const failed = (code?: number): undefined => {
    const isRefused = REFUSALS.has(code);
    gaps.push({ part: "znodes", isRefused, reason: isRefused ? "ZooKeeper refused access" : "the session was lost" });
  };
  const read = async <T>(path: string, decode: (data: Buffer | null) => T): Promise<T | undefined> => {
    const node = await client.getData(path);
    try {
      return node.ok ? decode(node.value.data) : undefined;
    } catch (error) {
      if (errorCode(error) === "ERR_ZNODE") return undefined;
      throw error;
    }
  };
  const readReports = async (ids: readonly number[]): Promise<HealthReport[]> => {
    const listed = await client.getChildren(chroot + paths.brokers);
    const reads = (listed.ok ? listed.value.children.toSorted() : []).flatMap((name) => {
      const path = `${paths.brokers}/${name}`;
      const broker = incarnationOfPath("health", path);
      if (broker === undefined || !ids.includes(broker.id)) return [];
      return read(chroot + path, (data) => ({ ...broker, ...decodeObservations(path, data) }));
    });
    // A crashed broker's report lasts as long as its session, which may be beside that of its next run.
    const reports = (await Promise.all(reads)).filter((report) => report !== undefined);
    return reports.filter(({ id, epoch }) => !reports.some((other) => other.id === id && other.epoch > epoch));
  };
  const readOrders = async (): Promise<ReplacementOrder[]> => {
    const listed = await client.getChildren(chroot + ORDERS_PATH);
    const reads = (listed.ok ? listed.value.children.toSorted() : []).map((name) =>
      read(`${chroot}${ORDERS_PATH}/${name}`, (data) => decodeOrder(name, data)),
    );
    return (await Promise.all(reads)).filter((order) => order !== undefined);
  };
  const readBackup = async (): Promise<Pick<Znodes, "backup" | "isBackupZnodeMalformed">> => {
    const node = await client.getData(chroot + paths.backup);
    const record = node.ok ? decodeBackupRecord(node.value.data) : undefined;
    return {
      backup: record && backupAges(record, host.clock.wallMs()),
      isBackupZnodeMalformed: node.ok && record === undefined,
    };
  };
  const readStandbys = async (): Promise<StandbyLag[]> => {
    const listed = await client.getChildren(chroot + paths.standbys);
    const reads = standbyPaths(listed.ok ? listed.value.children.toSorted() : []).map((path) =>
      read(chroot + path, (data) => decodeStandbyRecord(path, data)),
    );
    return (await Promise.all(reads)).flatMap((record) =>
      record === undefined || record.state === "taken-over" ? [] : standbyLag(record, host.clock.wallMs()),
    );
  };
  const listed = await client.getChildren(chroot + paths.brokerIds);
  if (!listed.ok && listed.code !== ErrorCode.noNode) return failed(listed.code);
  const ids = listed.ok ? listed.value.children.filter((name) => /^\d+$/.test(name)).map(Number) : [];
  const [clusterId, servers = [], brokers, reports, orders, ofBackup, standbys] = await Promise.all([
    read(chroot + paths.clusterId, decodeClusterId),
    read("/zookeeper/config", (data) => serverLines(data?.toString() ?? "")),
    Promise.all(ids.map((id) => read(chroot + paths.broker(id), (data) => decodeBrokerRegistration(id, data)))),
    readReports(ids),
    readOrders(),
    readBackup(),
    readStandbys(),
  ]);
  const stranded = await readStranded(client, chroot, ids);
  const deletions = await readDeletions(client, chroot, host.clock.wallMs());
  if (client.state !== "connected") return failed();
  return {
    clusterId,
    stranded,
    deletions,
    servers,
    reports,
    orders,
    ...ofBackup,
    standbys: standbys.length === 0 ? undefined : standbys,
    brokers: brokers.filter((broker) => broker !== undefined),
  };
}

/** Members write these lines in one form: `server.1=host:2888:3888:participant[;host:2181]`. */
function serverLines(text: string): ServerLine[] {
  const lines = text.matchAll(/^server\.(\d+)=\[?(.+?)\]?:(\d+):(\d+):(participant|observer)(?:;.*:(\d+))?$/gm);
  const vote = /^group\./m.test(text) ? "weighted" : undefined;
  return Array.from(lines, ([, id, host = "", quorumPort, electionPort, role, clientPort]): ServerLine => ({
    id: Number(id),
    host,
    quorumPort: Number(quorumPort),
    electionPort: Number(electionPort),
    clientPort: clientPort === undefined ? undefined : Number(clientPort),
    vote: role === "observer" ? "none" : vote,
  })).toSorted((a, b) => a.id - b.id);
}
