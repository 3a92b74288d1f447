import process from "node:process";
import { getHeapStatistics } from "node:v8";
import type { LogFields, Logger } from "../../host/log.ts";
import { openDescriptors } from "../../host/real/files/descriptors.ts";
import { BUILD } from "../../lib/build.ts";
import { toError } from "../../lib/error.ts";
import type { Family } from "../../lib/metrics.ts";
import type { Observed } from "../node/metrics-endpoint.ts";

/** The field for each metric's sum. Only numbers are logged, so a diagnosis cannot reveal a secret. */
const FIELDS: ReadonlyMap<string, string> = new Map([
  ["kafka_controller_kafkacontroller_activecontrollercount", "activeController"],
  ["kafka_server_replicamanager_partitioncount", "partitions"],
  ["kafka_server_replicamanager_leadercount", "leaders"],
  ["kafka_server_replicamanager_underreplicatedpartitions", "underReplicated"],
  ["kafka_server_replicamanager_offlinereplicacount", "offlineReplicas"],
  ["kafka_server_socket_server_metrics_connection_count", "connections"],
  ["kafka_network_requestchannel_requestqueuesize", "queuedRequests"],
  ["kafka_server_delayedoperationpurgatory_purgatorysize", "waitingRequests"],
  ["kafka_controller_controllereventmanager_eventqueuesize", "controllerEvents"],
  ["odradek_unsent_response_bytes", "unsentResponseBytes"],
  ["num_alive_connections", "connections"],
  ["outstanding_requests", "waitingRequests"],
  ["global_sessions", "sessions"],
  ["znode_count", "znodes"],
  ["synced_followers", "syncedFollowers"],
]);

/**
 * Logs a diagnosis on SIGQUIT, where a JVM prints its threads, and keeps the process running. Returns the list to which the
 * caller adds each server once it has started.
 */
export function diagnoseOnSignal(log: Logger): Observed[] {
  const servers: Observed[] = [];
  process.on("SIGQUIT", () => {
    diagnose(log, servers).catch((error: unknown) => log.warn("Failed to make a diagnosis", { error: toError(error) }));
  });
  // By default, SIGUSR1 opens Node's debugger to every local user, and SIGUSR2 ends the process.
  for (const signal of ["SIGUSR1", "SIGUSR2"]) process.on(signal, () => log.info("Ignored a signal", { signal }));
  return servers;
}

/** These are warnings, so that a server with the usual quieter log level responds too. */
async function diagnose(log: Logger, servers: readonly Observed[]): Promise<void> {
  log.warn("Diagnosis of the process, after SIGQUIT", { ...processFields(), startedServers: servers.length });
  await Promise.all(
    servers.map(async (server) => {
      const { unready, families } = await server.observe();
      log.warn("Diagnosis of a server", { server: server.name, state: unready ?? "ready", ...serverFields(families) });
    }),
  );
}

function processFields(): LogFields {
  const heap = getHeapStatistics();
  const { user, system } = process.cpuUsage();
  const mib = (bytes: number): number => Math.round(bytes / 2 ** 20);
  const resources = Map.groupBy(process.getActiveResourcesInfo(), (kind) => kind);
  return {
    build: BUILD.build,
    node: process.version,
    uptimeSeconds: Math.round(process.uptime()),
    cpuSeconds: Math.round((user + system) / 1e6),
    heapMiB: mib(heap.used_heap_size),
    heapLimitMiB: mib(heap.heap_size_limit),
    buffersMiB: mib(heap.external_memory),
    openFiles: openDescriptors(),
    waitingFor: Array.from(resources, ([kind, all]) => `${all.length} ${kind}`).join(", "),
  };
}

function serverFields(families: readonly Family[]): LogFields {
  const fields: Record<string, number> = {};
  for (const family of families) {
    const field = FIELDS.get(family.name);
    if (field === undefined) continue;
    for (const line of family.lines()) fields[field] = (fields[field] ?? 0) + Number(line.split(" ").at(-1));
  }
  return fields;
}
