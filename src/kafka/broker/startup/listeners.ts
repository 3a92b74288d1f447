import { RequestBudget } from "../../../host/request-budget.ts";
import { OperationalError, toError } from "../../../lib/error.ts";
import type { Endpoint } from "../../config/listeners.ts";
import { ConnectionQuotas } from "../../network/connection-quotas.ts";
import { RequestMetrics } from "../../network/request-metrics.ts";
import { RequestQueueLimit } from "../../network/request-queue-limit.ts";
import type { Route } from "../../network/request.ts";
import { Server, type ServerOptions } from "../../network/server.ts";
import type { StartupContext } from "./context.ts";
import type { Quotas } from "./quotas.ts";
import type { ShutdownSteps } from "./shutdown-steps.ts";

export interface BoundListener {
  readonly endpoint: Endpoint;
  readonly server: Server;
}

export interface Listeners {
  readonly listeners: readonly BoundListener[];
  readonly requests: RequestMetrics;
}

/** The limits that hold for all listeners together. */
type SharedLimits = Required<Pick<ServerOptions, "quotas" | "rates" | "meters" | "budget" | "queueLimit">>;

/**
 * Binds every listener. Requests are not read until the caller calls `process` on the servers. Each server gets its
 * shutdown step as soon as it is bound, because a later one may fail to bind.
 */
export async function bindListeners(
  context: StartupContext,
  routes: readonly Route[],
  quotas: Quotas,
  shutdown: ShutdownSteps,
): Promise<Listeners> {
  const { host, config, settings } = context;
  const requests = new RequestMetrics();
  const shared: SharedLimits = {
    quotas: new ConnectionQuotas(
      (address) => settings.config.maxConnectionsPerIpOverrides.get(address) ?? settings.config.maxConnectionsPerIp,
    ),
    rates: quotas.connections,
    meters: quotas.clients,
    budget: new RequestBudget(host, { bytesMax: config.queuedMaxRequestBytes, stallMsMax: config.requestTimeoutMs }),
    queueLimit: new RequestQueueLimit(config.queuedMaxRequests),
  };
  const listeners: BoundListener[] = [];
  for (const endpoint of config.listeners) {
    const server = new Server(host, serverOptions(context, endpoint, shared), routes, requests);
    await bind(server, endpoint);
    listeners.push({ endpoint, server });
    shutdown.add(() => server.close());
  }
  return { listeners, requests };
}

function serverOptions(
  { settings, authorizer, tls, sasl }: StartupContext,
  endpoint: Endpoint,
  shared: SharedLimits,
): ServerOptions {
  const { config } = settings;
  return {
    listenerName: endpoint.listenerName,
    tls: tls.server(endpoint.listenerName),
    sasl: sasl.server(endpoint.listenerName),
    host: endpoint.host === "" ? undefined : endpoint.host,
    port: endpoint.port,
    requestBytesMax: config.socketRequestMaxBytes,
    idleMsMax: config.connectionsMaxIdleMs,
    ...shared,
    authorizer,
    get connectionsMax() {
      const { maxConnections, listenerConnectionsMax } = settings.config;
      return Math.min(maxConnections, listenerConnectionsMax.get(endpoint.listenerName) ?? Infinity);
    },
  };
}

async function bind(server: Server, endpoint: Endpoint): Promise<void> {
  try {
    await server.bind();
  } catch (error) {
    const cause = toError(error);
    throw new OperationalError(
      "ERR_LISTENER",
      `listener ${endpoint.listenerName} failed to bind ${endpoint.host}:${endpoint.port}: ${cause.message}. ` +
        "Check listeners, and whether another process uses the port",
      { cause },
    );
  }
}
