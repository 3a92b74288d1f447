import { must } from "../../../lib/assert.ts";
import { errorCode } from "../../../lib/error.ts";
import { writeDirectoryOwner } from "../../log/files/log-directory.ts";
import type { LogManager } from "../../log/log-manager.ts";
import type { BrokerRegistration } from "../../znodes/broker.ts";
import { registerBroker } from "../../znodes/operations.ts";
import { checkEndpointsUnused } from "../lifecycle/registration.ts";
import { readSessionFile, removeOwnNodes, writeSessionFile } from "../lifecycle/session-file.ts";
import type { Membership, StartupContext } from "./context.ts";
import type { Identity } from "./identity.ts";
import type { BoundListener } from "./listeners.ts";

const REGISTRATION_RETRY_MS = 500;

export interface RegistrationInputs {
  readonly membership: Membership;
  readonly logs: LogManager;
  readonly listeners: readonly BoundListener[];
  readonly owners: Identity["owners"];
}

export interface Registered {
  readonly registration: BrokerRegistration;
  /** The log directory that holds the session file. */
  readonly sessionDirectory: string;
}

/** Registers the broker in ZooKeeper, sets the broker epoch, and writes meta.properties to new log directories. */
export async function register(context: StartupContext, inputs: RegistrationInputs): Promise<Registered> {
  const { host, brokerId, clusterId, zookeeper } = context;
  const { membership, logs, listeners, owners } = inputs;
  const registration = registrationOf(context, listeners);
  await zookeeper.run(checkEndpointsUnused(registration));
  const sessionDirectory = must(
    logs.directories.find((directory) => directory.failure === undefined),
    "a log directory",
  ).path;
  const deadSessions = await readSessionFile(host.disk, sessionDirectory, brokerId);
  // Written before registering, so that a broker killed right after it registers can still recognize this session.
  await writeSessionFile(host.disk, sessionDirectory, brokerId, [zookeeper.sessionId, ...deadSessions]);
  await zookeeper.run(removeOwnNodes(brokerId, deadSessions));
  membership.brokerEpoch = await registerWhenFree(context, registration);
  await writeSessionFile(host.disk, sessionDirectory, brokerId, [zookeeper.sessionId]);
  for (const directory of logs.directories) {
    if (directory.failure === undefined && !owners.has(directory.path))
      await writeDirectoryOwner(host.disk, directory.path, { brokerId, clusterId });
  }
  return { registration, sessionDirectory };
}

/**
 * If another session holds the broker id, retries for as long as that session takes to expire. It may belong to an
 * earlier run of this broker that could not write the session file (a full disk), or to a lost machine that this one
 * replaces.
 */
async function registerWhenFree(
  { host, log, zookeeper, config }: StartupContext,
  registration: BrokerRegistration,
): Promise<number> {
  // ZooKeeper expires a session up to one tick late, and restarts the timeout when its leader changes.
  const waitMs = config.zookeeperSessionTimeoutMs * 1.5;
  const until = host.clock.monotonicMs() + waitMs;
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await zookeeper.run(
        registerBroker(registration, host.clock.wallMs(), { id: zookeeper.sessionId, earlier: [] }),
      );
    } catch (error) {
      if (errorCode(error) !== "ERR_BROKER_ID_IN_USE" || host.clock.monotonicMs() >= until) throw error;
      if (isFirst)
        log.warn("Broker id is already registered; waiting for the other session to expire", {
          brokerId: registration.id,
          waitMs,
        });
      await new Promise<void>((resolve) => host.timers.after(REGISTRATION_RETRY_MS, resolve));
    }
  }
}

function registrationOf(
  { host, brokerId, config }: StartupContext,
  listeners: readonly BoundListener[],
): BrokerRegistration {
  const boundPort = new Map(listeners.map(({ endpoint, server }) => [endpoint.listenerName, server.port]));
  return {
    id: brokerId,
    endpoints: config.advertisedListeners.map(({ listenerName, host: address, port, securityProtocol }) => ({
      listenerName,
      host: address === "" ? host.hostName : address,
      port: port === 0 ? must(boundPort.get(listenerName), `the port of listener ${listenerName}`) : port,
      securityProtocol,
    })),
    rack: config.brokerRack ?? null,
    jmxPort: -1,
    features: new Map(),
  };
}
