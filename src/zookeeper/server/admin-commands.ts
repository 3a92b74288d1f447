import { formatAddress } from "../../lib/network/address.ts";
import { JsonEntries, type Json, type JsonObject } from "../../lib/text/json-stream.ts";
import {
  directorySizes,
  environment,
  interestOps,
  mntrValues,
  NOT_SERVING,
  resetConnectionStats,
  serverId,
  sessionOf,
  type ConnectionView,
  type ServerView,
} from "./four-letter-words.ts";
import type { Role } from "./role.ts";
import { SERVER_VERSION } from "./version.ts";

/** What the AdminServer's commands need from a member. */
export interface AdminView {
  readonly server: ServerView;
  /** The number of fsyncs that took longer than fsync.warningthresholdms. */
  readonly slowSyncs: number;
}

/** Facts that the host interface does not have. */
export interface ProcessFacts {
  /** Under the names of Java's system properties. */
  environment(): Readonly<Record<string, string>>;
}

interface Context extends AdminView {
  readonly role: Role;
  readonly process: ProcessFacts;
  readonly parameters: URLSearchParams;
}

interface AdminCommand {
  readonly aliases: readonly string[];
  run(context: Context): JsonObject | Promise<JsonObject> | void;
}

/** The AdminServer's commands by primary name. Sources: admin/Commands.java and the beans that it serializes. */
const COMMANDS: Readonly<Record<string, AdminCommand>> = {
  configuration: {
    aliases: ["conf", "config"],
    run: ({ server: { config, port }, role }) => ({
      client_port: config.clientAddress === undefined ? -1 : port,
      data_dir: `${config.dataDir}/version-2`,
      data_log_dir: `${config.dataLogDir}/version-2`,
      tick_time: config.tickTime,
      max_client_cnxns: config.maxClientCnxns,
      min_session_timeout: config.minSessionTimeout,
      max_session_timeout: config.maxSessionTimeout,
      server_id: serverId(config, role),
    }),
  },
  connection_stat_reset: { aliases: ["crst"], run: ({ server }) => resetConnectionStats(server) },
  connections: { aliases: ["cons"], run: ({ server }) => connections(server, fullConnection) },
  dirs: {
    aliases: [],
    run: async ({ server: { host, config } }) => {
      const { snapshots, logs } = await directorySizes(host.disk, config);
      return { datadir_size: logs, logdir_size: snapshots };
    },
  },
  dump: {
    aliases: [],
    run: ({ role }) => ({
      expiry_time_to_session_ids: entries(role.sessionExpiries?.() ?? [], (entry) => entry),
      session_id_to_ephemeral_paths: entries(role.tree.ephemeralOwners(), (id) => [id, role.tree.ephemeralsOf(id)]),
    }),
  },
  environment: {
    aliases: ["env", "envi"],
    run: ({ server, process }) => ({ ...environment(server), ...process.environment() }),
  },
  get_trace_mask: { aliases: ["gtmk"], run: ({ server }) => ({ tracemask: server.traceMask }) },
  is_read_only: { aliases: ["isro"], run: ({ role }) => ({ read_only: role.mode === "read-only" }) },
  monitor: {
    aliases: ["mntr"],
    run: ({ server, role }) => {
      const { responseSizes } = server.stats;
      return {
        ...mntrValues(server, role),
        last_client_response_size: responseSizes.last,
        max_client_response_size: responseSizes.max,
        min_client_response_size: responseSizes.min,
      };
    },
  },
  ruok: { aliases: [], run: () => undefined },
  server_stats: { aliases: ["srvr"], run: serverStats },
  set_trace_mask: { aliases: ["stmk"], run: setTraceMask },
  stat_reset: { aliases: ["srst"], run: ({ server }) => server.stats.reset() },
  stats: {
    aliases: ["stat"],
    run: async (context) => ({ ...(await serverStats(context)), ...connections(context.server, briefConnection) }),
  },
  watch_summary: {
    aliases: ["wchs"],
    run: ({ role }) => {
      const { watcherCount, pathCount, size } = role.tree.watches.data;
      return { num_connections: watcherCount, num_paths: pathCount, num_total_watches: size };
    },
  },
  watches: {
    aliases: ["wchc"],
    run: ({ server, role }) => ({
      session_id_to_watched_paths: entries(role.tree.watches.data.watchers(), ([watcher, paths]) => [
        sessionOf(server, watcher),
        paths,
      ]),
    }),
  },
  watches_by_path: {
    aliases: ["wchp"],
    run: ({ server, role }) => ({
      path_to_session_ids: entries(role.tree.watches.data.paths(), ([path, watchers]) => [
        path,
        mapped(watchers, (watcher) => sessionOf(server, watcher)),
      ]),
    }),
  },
};

/** The primary names, sorted. */
export const ADMIN_COMMANDS: readonly string[] = Object.keys(COMMANDS);

/**
 * Runs a command by any of its names. Failures are reported in the response's `error`. Its lists are read from the live
 * state while they are written. `member` is undefined until the member has started.
 */
export async function runAdminCommand(
  name: string,
  parameters: URLSearchParams,
  member: AdminView | undefined,
  process: ProcessFacts,
): Promise<JsonObject> {
  const found = Object.entries(COMMANDS).find(([primary, { aliases }]) => primary === name || aliases.includes(name));
  if (found === undefined) return { command: name, error: `Unknown command: ${name}` };
  const role = member?.server.role;
  if (member === undefined || role === undefined) return { command: name, error: NOT_SERVING };
  const [command, definition] = found;
  const values = (await definition.run({ ...member, role, process, parameters })) ?? {};
  return { ...values, command, error: values["error"] ?? null };
}

function setTraceMask({ server, parameters }: Context): JsonObject {
  const error = "setTraceMask requires long traceMask argument";
  const text = parameters.get("traceMask");
  if (text === null) return { error };
  const mask = /^[+-]?\d+$/.test(text) ? BigInt(text) : undefined;
  if (mask === undefined || mask !== BigInt.asIntN(64, mask)) return { error: `${error}, got ${text}` };
  server.traceMask = mask;
  return { tracemask: mask };
}

async function serverStats({ server, role, slowSyncs }: Context): Promise<JsonObject> {
  const { snapshots, logs } = await directorySizes(server.host.disk, server.config);
  const { latency, packetsReceived, packetsSent, responseSizes } = server.stats;
  const { last_proposal_size: last, min_proposal_size: min, max_proposal_size: max } = role.mntrValues();
  return {
    version: SERVER_VERSION,
    read_only: role.mode === "read-only",
    server_stats: {
      packets_sent: packetsSent,
      packets_received: packetsReceived,
      max_latency: latency.max,
      min_latency: latency.min,
      fsync_threshold_exceed_count: slowSyncs,
      client_response_stats: bufferStats(responseSizes),
      data_dir_size: logs,
      log_dir_size: snapshots,
      last_processed_zxid: role.tree.lastZxid,
      outstanding_requests: server.outstandingRequests,
      server_state: role.mode,
      avg_latency: latency.average,
      num_alive_client_connections: server.connections().size,
      provider_null: false,
    },
    client_response: bufferStats(responseSizes),
    proposal_stats: last === undefined ? undefined : bufferStats({ last, min, max }),
    node_count: role.tree.nodeCount,
  };
}

function bufferStats({ last, min, max }: Readonly<Record<"last" | "min" | "max", number | undefined>>): JsonObject {
  return { last_buffer_size: last, min_buffer_size: min, max_buffer_size: max };
}

function connections(server: ServerView, describe: (connection: ConnectionView) => JsonObject): JsonObject {
  const all = [...server.connections().values()];
  const onPort = (isSecure: boolean): Json =>
    mapped(
      all.filter(({ isOnSecurePort }) => isOnSecurePort === isSecure),
      describe,
    );
  return { connections: onPort(false), secure_connections: onPort(true) };
}

function briefConnection(connection: ConnectionView): JsonObject {
  const { remoteHost, remotePort, outstanding, stats } = connection;
  return {
    remote_socket_address: formatAddress({ host: remoteHost, port: remotePort }),
    interest_ops: interestOps(connection),
    outstanding_requests: outstanding,
    packets_received: stats.packetsReceived,
    packets_sent: stats.packetsSent,
  };
}

function fullConnection(connection: ConnectionView): JsonObject {
  const { session, establishedMs, timeoutMs, stats } = connection;
  return {
    ...briefConnection(connection),
    session_id: session,
    last_operation: stats.lastOperation,
    established: establishedMs,
    session_timeout: timeoutMs,
    last_cxid: stats.lastCxid,
    last_zxid: stats.lastZxid,
    last_response_time: stats.lastResponseAt,
    last_latency: stats.lastLatency,
    min_latency: stats.latency.min,
    avg_latency: stats.latency.average,
    max_latency: stats.latency.max,
  };
}

function entries<T>(items: Iterable<T>, entry: (item: T) => readonly [string | number | bigint, Json]): JsonEntries {
  return new JsonEntries(
    mapped(items, (item) => {
      const [key, value] = entry(item);
      return [String(key), value] as const;
    }),
  );
}

function* mapped<T, U>(items: Iterable<T>, map: (item: T) => U): Iterable<U> {
  for (const item of items) yield map(item);
}
