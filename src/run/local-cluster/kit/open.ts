import { toolHost } from "../../../host/real/tool-host.ts";
import { must } from "../../../lib/assert.ts";
import type { RegistryListener } from "../../../registry/listener.ts";
import { ClusterLock } from "../cluster-lock.ts";
import type { Cluster } from "../cluster.ts";
import type { LocalCluster, LocalClusterOptions } from "../local-cluster.ts";
import { whenInSync, whenReady } from "../readiness.ts";
import { adminAccess, refreshCredentials } from "../security.ts";
import { loadSetup } from "../setup.ts";
import { checkSystem } from "../system.ts";
import { FaultPlan } from "./fault-plan.ts";
import { openOnFreePorts } from "./free-ports.ts";
import { checkClusterOptions } from "./options.ts";
import { processNodes } from "./process-nodes.ts";
import { RunningCluster } from "./running-cluster.ts";
import type { TemporaryCluster } from "./temporary-cluster.ts";
import { removeAbandonedDirectories } from "./temporary-directory.ts";
import { createTopics } from "./topics.ts";

/** A file may have thousands of topics. */
const APPLY_MS_MAX = 300_000;

/** The body of `startCluster()`. */
export async function openTestCluster(
  options: LocalClusterOptions,
  temporary: TemporaryCluster | undefined,
): Promise<LocalCluster> {
  const given = checkClusterOptions(options);
  checkSystem();
  const host = toolHost();
  const swept = removeAbandonedDirectories();
  const directory = options.directory ?? must(temporary, "a temporary directory").path;
  const isTemporary = temporary !== undefined;
  let lock: ClusterLock | undefined;
  let running: RunningCluster | undefined;
  const release = async (): Promise<void> => {
    await lock?.release();
    await temporary?.discard();
  };
  const waiting = new AbortController();
  try {
    const cluster = await openOnFreePorts(directory, options);
    lock = await ClusterLock.take(host.disk, directory);
    const { topics, warnings, apply } = await loadSetup(host, cluster, options.apply, given);
    for (const warning of warnings) console.warn(warning);
    const clients = await refreshCredentials(cluster);
    const { security } = await adminAccess(host, cluster);
    const death = Promise.withResolvers<never>();
    const plan = new FaultPlan(cluster.nodes, isTemporary);
    const nodes =
      options.inProcess === true
        ? new (await import("./in-process-nodes.ts")).InProcessNodes(cluster.nodes, plan.stateOf)
        : processNodes(cluster.nodes, plan.stateOf, temporary?.spawned, death.reject);
    const started = new RunningCluster({
      host,
      cluster,
      clients,
      security,
      nodes,
      plan,
      topics,
      release,
      isDisposable: isTemporary,
    });
    running = started;
    const registry = options.registry === true ? await started.addRegistry(registryOf(cluster)) : undefined;
    const ready = async (): Promise<void> => {
      await nodes.start();
      const brokers = { bootstrap: cluster.nodes.map(({ kafka }) => kafka), security };
      await whenReady(host, brokers, waiting.signal);
      if (!isTemporary) await whenInSync(host, brokers, waiting.signal);
      if (apply !== undefined) await started.call("startCluster()", ({ client }) => apply(client), APPLY_MS_MAX);
      await started.call("startCluster()", (session) => createTopics(session, topics, { mayExist: true }));
      await Promise.all([registry?.start(), swept]);
    };
    await Promise.race([ready(), death.promise]);
    return started.members();
  } catch (error) {
    waiting.abort();
    await (running?.close({ isClean: false }) ?? release());
    throw error;
  }
}

function registryOf(cluster: Cluster): () => Promise<RegistryListener> {
  return async () => {
    const { listenForLocalRegistry } = await import("../registry.ts");
    return listenForLocalRegistry(cluster, { ports: [0], logLevel: "error", warn: console.warn });
  };
}
