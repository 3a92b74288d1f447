import type { Disk } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import type { StatePool } from "../../host/state-limits.ts";
import { formatPressure } from "../../host/memory-pressure.ts";
import { must } from "../../lib/assert.ts";
import { formatted, multiline, printable, type Printable } from "../../lib/text/printable.ts";
import { formatEnsemble } from "../config/ensemble.ts";
import { NO_SESSION, toHex, type SessionId } from "../protocol/ids.ts";
import { problemLine, type MemberProblem } from "../protocol/member-problem.ts";
import type { WatcherId, WatchTable } from "../tree/watches.ts";
import { describeBuckets } from "./expiry-queue.ts";
import type { Role } from "./role.ts";
import type { ServerConfig } from "./server-config.ts";
import type { ConnectionStats, ServerStats } from "./stats.ts";
import { SERVER_VERSION } from "./version.ts";

/** The parts of a client connection that four-letter words and the AdminServer report. */
export interface ConnectionView {
  readonly isOnSecurePort: boolean;
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly session: SessionId;
  readonly establishedMs: number;
  readonly timeoutMs: number;
  readonly reading: boolean;
  readonly writing: boolean;
  readonly outstanding: number;
  readonly stats: ConnectionStats;
}

/** The parts of the server that four-letter words and the AdminServer report or reset. */
export interface ServerView {
  readonly host: Pick<Host, "clock" | "descriptors" | "disk" | "hostName" | "memory">;
  readonly config: ServerConfig;
  readonly port: number | undefined;
  /** Undefined while the server is not serving requests. */
  readonly role: Role | undefined;
  readonly statePool: StatePool;
  readonly stats: ServerStats;
  readonly outstandingRequests: number;
  traceMask: bigint;
  readonly problem?: (() => MemberProblem | undefined) | undefined;
  connections(): ReadonlyMap<WatcherId, ConnectionView>;
  idleConnections(): readonly (readonly [expiresAt: number, connections: Iterable<ConnectionView>])[];
}

/**
 * A four-letter word: an admin command sent as the first four bytes of a connection. The server responds with text and
 * closes the connection. Sources: server/command/*.java (3.5.9). Omitted: JVM-specific values (most of envi).
 */
interface Command {
  run(server: ServerView, argument: Buffer | undefined): Output;
}

/** A command that only works while the member is serving requests. */
interface ServingCommand {
  runServing(server: ServerView, role: Role): Output;
}

/** A response that grows with the tree or its watches comes in pieces, between which other clients are served. */
type Output = string | Promise<string> | Iterable<string>;

const PIECE_LINES = 2000;
const PIECE_CHARS = 256 * 1024;

export const NOT_SERVING = "This ZooKeeper instance is not currently serving requests";

const COMMANDS: Readonly<Record<string, Command | ServingCommand>> = {
  ruok: { run: () => "imok" },
  isro: { run: ({ role }) => (role === undefined ? "null" : role.mode === "read-only" ? "ro" : "rw") },
  envi: {
    run: (server) => lines(["Environment:", ...Object.entries(environment(server)).map((entry) => entry.join("="))]),
  },
  gtmk: { run: (server) => String(server.traceMask) },
  stmk: {
    run: (server, argument) => {
      server.traceMask = argument?.readBigInt64BE(0) ?? server.traceMask;
      return String(server.traceMask);
    },
  },
  srvr: {
    run: (server) => {
      const { role } = server;
      const problem = server.problem?.();
      const state = role === undefined ? lines([NOT_SERVING]) : versionLines(role) + serverLines(server, role);
      return problem === undefined ? state : state + lines([problemLine(problem)]);
    },
  },
  stat: {
    runServing: (server, role) =>
      versionLines(role) +
      lines(["Clients:", ...Array.from(server.connections().values(), shortConnection), ""]) +
      serverLines(server, role),
  },
  cons: { runServing: (server) => lines([...Array.from(server.connections().values(), longConnection), ""]) },
  mntr: {
    runServing: (server, role) =>
      lines(Object.entries(mntrValues(server, role)).map(([key, value]) => formatted`zk_${key}\t${value}`)),
  },
  conf: { runServing: configuration },
  dirs: {
    runServing: async ({ host, config }) => {
      const { snapshots, logs } = await directorySizes(host.disk, config);
      return lines([`datadir_size: ${logs}`, `logdir_size: ${snapshots}`]);
    },
  },
  dump: { runServing: (server, role) => inPieces(dump(server, role)) },
  wchs: {
    runServing: (_server, { tree }) => {
      const { data } = tree.watches;
      return lines([`${data.watcherCount} connections watching ${data.pathCount} paths`, `Total watches:${data.size}`]);
    },
  },
  wchc: { runServing: (server, { tree }) => inPieces(watchesByConnection(server, tree.watches.data)) },
  wchp: { runServing: (server, { tree }) => inPieces(watchesByPath(server, tree.watches.data)) },
  crst: {
    runServing: (server) => {
      resetConnectionStats(server);
      return "Connection stats reset.\n";
    },
  },
  srst: {
    runServing: (server) => {
      server.stats.reset();
      return "Server stats reset.\n";
    },
  },
};

export const FOUR_LETTER_WORDS: readonly string[] = Object.keys(COMMANDS);

export function isFourLetterWord(word: string): boolean {
  return Object.hasOwn(COMMANDS, word);
}

export function runCommand(server: ServerView, word: string, argument: Buffer | undefined): Output {
  const command = COMMANDS[word];
  if (command === undefined || !isAllowed(server.config, word))
    return `${word} is not executed because it is not in the whitelist.\n`;
  if ("run" in command) return command.run(server, argument);
  const { role } = server;
  return role === undefined ? lines([NOT_SERVING]) : command.runServing(server, role);
}

/**
 * `4lw.commands.whitelist` lists the enabled commands; `*` enables all. srvr is always enabled because zkServer.sh and
 * `odradek status` use it. isro is enabled with read-only mode because clients use it to probe read-only servers.
 */
function isAllowed({ "4lwCommandsWhitelist": allowed, readonlymodeEnabled }: ServerConfig, word: string): boolean {
  return allowed.includes("*") || allowed.includes(word) || word === "srvr" || (word === "isro" && readonlymodeEnabled);
}

function lines(text: readonly Printable[]): string {
  return text.map((line) => `${printable(line)}\n`).join("");
}

function* inPieces(text: Iterable<Printable>): Iterable<string> {
  let [piece, count] = ["", 0];
  for (const line of text) {
    piece += `${printable(line)}\n`;
    if (++count < PIECE_LINES && piece.length < PIECE_CHARS) continue;
    yield piece;
    [piece, count] = ["", 0];
  }
  yield piece;
}

export function environment({ host }: ServerView): Readonly<Record<string, string>> {
  return { "zookeeper.version": SERVER_VERSION, "host.name": host.hostName };
}

export function resetConnectionStats(server: ServerView): void {
  for (const connection of server.connections().values()) connection.stats.reset();
}

function versionLines(role: Role): string {
  return lines([
    `Zookeeper version: ${SERVER_VERSION}`,
    ...(role.mode === "read-only" ? ["READ-ONLY mode; serving only read-only clients"] : []),
  ]);
}

function serverLines(server: ServerView, role: Role): string {
  const pressure = formatPressure(server.host.memory, server.statePool);
  const { latency, packetsReceived, packetsSent } = server.stats;
  return lines([
    `Latency min/avg/max: ${latency.min}/${latency.average}/${latency.max}`,
    `Received: ${packetsReceived}`,
    `Sent: ${packetsSent}`,
    `Connections: ${server.connections().size}`,
    `Outstanding: ${server.outstandingRequests}`,
    `Zxid: 0x${toHex(role.tree.lastZxid)}`,
    `Mode: ${role.mode}`,
    `Node count: ${role.tree.nodeCount}`,
    ...proposalSizes(role),
    ...(pressure === undefined ? [] : [`Memory pressure: ${pressure}`]),
  ]);
}

function proposalSizes(role: Role): string[] {
  const { last_proposal_size: last, min_proposal_size: min, max_proposal_size: max } = role.mntrValues();
  return last === undefined ? [] : [`Proposal sizes last/min/max: ${last}/${min}/${max}`];
}

export function mntrValues(server: ServerView, role: Role): Readonly<Record<string, string | number>> {
  const { latency, packetsReceived, packetsSent } = server.stats;
  const { mode, tree } = role;
  const descriptors = server.host.descriptors?.();
  return {
    version: SERVER_VERSION,
    avg_latency: latency.average,
    max_latency: latency.max,
    min_latency: latency.min,
    packets_received: packetsReceived,
    packets_sent: packetsSent,
    num_alive_connections: server.connections().size,
    outstanding_requests: server.outstandingRequests,
    server_state: mode,
    znode_count: tree.nodeCount,
    watch_count: tree.watches.data.size + tree.watches.child.size,
    ephemerals_count: tree.ephemeralCount,
    approximate_data_size: tree.approximateDataSize,
    open_file_descriptor_count: descriptors?.open ?? -1,
    max_file_descriptor_count: descriptors?.max ?? -1,
    ...role.mntrValues(),
  };
}

function shortConnection(connection: ConnectionView): string {
  return `${describeConnection(connection)})`;
}

/** The Java selector's interest set: 1 for read, 4 for write. */
export function interestOps({ reading, writing }: ConnectionView): number {
  return (reading ? 1 : 0) | (writing ? 4 : 0);
}

function describeConnection(connection: ConnectionView): string {
  const { remoteHost, remotePort, outstanding, stats } = connection;
  const interest = interestOps(connection);
  return ` /${remoteHost}:${remotePort}[${interest}](queued=${outstanding},recved=${stats.packetsReceived},sent=${stats.packetsSent}`;
}

function longConnection(connection: ConnectionView): string {
  const { session, stats, establishedMs, timeoutMs } = connection;
  const { latency } = stats;
  if (session === NO_SESSION) return shortConnection(connection);
  const details = [
    `sid=0x${toHex(session)}`,
    `lop=${stats.lastOperation}`,
    `est=${establishedMs}`,
    `to=${timeoutMs}`,
    ...(stats.lastCxid >= 0 ? [`lcxid=0x${toHex(stats.lastCxid)}`] : []),
    `lzxid=0x${toHex(stats.lastZxid)}`,
    `lresp=${stats.lastResponseAt}`,
    `llat=${stats.lastLatency}`,
    `minlat=${latency.min}`,
    `avglat=${latency.average}`,
    `maxlat=${latency.max}`,
  ];
  return `${describeConnection(connection)},${details.join(",")})`;
}

async function configuration({ config, host, port }: ServerView, role: Role): Promise<string> {
  const { snapshots, logs } = await directorySizes(host.disk, config);
  return (
    lines([
      `clientPort=${port ?? -1}`,
      "secureClientPort=-1",
      `dataDir=${config.dataDir}/version-2`,
      `dataDirSize=${logs}`,
      `dataLogDir=${config.dataLogDir}/version-2`,
      `dataLogSize=${snapshots}`,
      `tickTime=${config.tickTime}`,
      `maxClientCnxns=${config.maxClientCnxns}`,
      `minSessionTimeout=${config.minSessionTimeout}`,
      `maxSessionTimeout=${config.maxSessionTimeout}`,
      `serverId=${serverId(config, role)}`,
    ]) + (role.mode === "standalone" ? "" : membership(config, role.mode === "read-only"))
  );
}

export function serverId({ myId }: ServerConfig, { mode }: Role): number {
  return mode === "standalone" ? 0 : (myId ?? 0);
}

/** Source: QuorumZooKeeperServer.dumpConf. */
function membership({ initLimit, syncLimit, electionAlg, ensemble, self }: ServerConfig, isReadOnly: boolean): string {
  const { electionPort, quorumPort, role } = must(self, "server.N entry for this member");
  const own = [
    `initLimit=${initLimit}`,
    `syncLimit=${syncLimit}`,
    `electionAlg=${electionAlg}`,
    `electionPort=${electionPort}`,
    `quorumPort=${quorumPort}`,
    `peerType=${role === "observer" ? 1 : 0}`,
  ];
  return isReadOnly ? lines(own) : lines([...own, "membership: "]) + formatEnsemble(ensemble);
}

/** Sizes in bytes. Apache ZooKeeper 3.5.9 reports the two sizes under each other's names, so the callers do too. */
export async function directorySizes(
  disk: Disk,
  directories: { readonly dataDir: string; readonly dataLogDir: string },
): Promise<{ readonly snapshots: number; readonly logs: number }> {
  return {
    snapshots: await directorySize(disk, `${directories.dataDir}/version-2`),
    logs: await directorySize(disk, `${directories.dataLogDir}/version-2`),
  };
}

async function directorySize(disk: Disk, path: string): Promise<number> {
  let size = 0;
  for (const { name } of await disk.readDirectory(path)) size += (await disk.stat(`${path}/${name}`))?.size ?? 0;
  return size;
}

function* dump(server: ServerView, role: Role): Iterable<Printable> {
  const { tree } = role;
  yield "SessionTracker dump:";
  yield* role.describeSessions().map(multiline);
  const owners = tree.ephemeralOwners();
  yield* ["ephemeral nodes dump:", `Sessions with Ephemerals (${owners.length}):`];
  for (const session of owners) {
    yield `0x${toHex(session)}:`;
    for (const path of tree.ephemeralsOf(session)) yield formatted`\t${path}`;
  }
  yield "Connections dump:";
  yield* describeBuckets(
    "Connections",
    server.host.clock,
    server.idleConnections(),
    ({ remoteHost, remotePort, session }) => `ip: /${remoteHost}:${remotePort} sessionId: 0x${toHex(session)}`,
  ).map(multiline);
}

function* watchesByConnection(server: ServerView, watches: WatchTable): Iterable<Printable> {
  for (const [watcher, paths] of watches.watchers()) {
    yield `0x${toHex(sessionOf(server, watcher))}`;
    for (const path of paths) yield formatted`\t${path}`;
  }
  yield "";
}

function* watchesByPath(server: ServerView, watches: WatchTable): Iterable<Printable> {
  for (const [path, watchers] of watches.paths()) {
    yield path;
    for (const watcher of watchers) yield formatted`\t0x${toHex(sessionOf(server, watcher))}`;
  }
  yield "";
}

export function sessionOf(server: ServerView, watcher: WatcherId): SessionId {
  return server.connections().get(watcher)?.session ?? NO_SESSION;
}
