import { Condition } from "../../../host/condition.ts";
import { sleep } from "../../../host/wait.ts";
import { must } from "../../../lib/assert.ts";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import { RETIRE_COMMAND } from "../../../lib/network/replacement-order.ts";
import { writeDirectoryOwner } from "../../log/files/log-directory.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import type { BrokerRegistration } from "../../znodes/broker.ts";
import { registerBroker } from "../../znodes/operations.ts";
import { checkEndpointsUnused } from "../lifecycle/registration.ts";
import { removeOwnNodes, SessionFile } from "../lifecycle/session-file.ts";
import type { Tenure } from "../lifecycle/tenure.ts";
import type { Membership, StartupContext } from "./context.ts";
import type { BrokerIdentity } from "./identity.ts";

const REGISTRATION_RETRY_MS = 500;

export interface RegistrationInputs {
  readonly membership: Membership;
  readonly logs: LogManager;
  readonly registration: BrokerRegistration;
  readonly owners: BrokerIdentity["owners"];
  readonly adviceForCopy: string;
  readonly tenure: Tenure;
}

export interface Registered {
  readonly sessionFile: SessionFile;
  readonly tenure: Tenure;
  /** The session that owns the registration. */
  readonly sessionId: bigint;
}

/** Registers the broker in ZooKeeper, sets the broker epoch, and writes meta.properties to new log directories. */
export async function register(context: StartupContext, inputs: RegistrationInputs): Promise<Registered> {
  const { host, brokerId, clusterId, zookeeper } = context;
  const { membership, logs, registration, owners, adviceForCopy, tenure } = inputs;
  await zookeeper.run(checkEndpointsUnused(registration));
  const sessionDirectory = must(
    logs.directories.find((directory) => directory.failure === undefined),
    "a log directory",
  ).path;
  const sessionFile = await SessionFile.open(host, sessionDirectory, brokerId);
  const deadSessions = await sessionFile.readDeadSessions();
  // Written before registering, so that a broker killed right after it registers can still recognize this session.
  await sessionFile.write([zookeeper.sessionId, ...deadSessions]);
  await zookeeper.run(removeOwnNodes(brokerId, deadSessions));
  const isEmpty =
    owners.size === 0 && logs.directories.every(({ failure }) => failure === undefined) && [...logs.logs].length === 0;
  const usable = (): string[] =>
    logs.directories.filter(({ failure }) => failure === undefined).map(({ path }) => path);
  membership.brokerEpoch = await registerWhenFree(context, registration, async (inUse) => {
    const byHolder = await tenure.refusalByHolder({ directories: usable(), isEmpty });
    if (byHolder !== undefined) return byHolder;
    const ifReplaced = `If this server replaces that one, retire that one with "${RETIRE_COMMAND}", and start this one again`;
    const ifCopied = `If the directory was copied from that broker to create a new one, also ${adviceForCopy}`;
    const sentences = [inUse.message, ...(owners.size === 0 ? [] : [ifCopied]), ifReplaced];
    return new OperationalError("ERR_BROKER_ID_IN_USE", sentences.join(". "));
  });
  const { sessionId } = zookeeper;
  await sessionFile.write([sessionId]);
  // This comes before meta.properties, so that a broker that is killed in between still counts as empty.
  await tenure.begin({ directories: usable(), isEmpty }, membership.brokerEpoch);
  for (const path of usable())
    if (!owners.has(path)) await writeDirectoryOwner(host.disk, path, { brokerId, clusterId });
  return { sessionFile, tenure, sessionId };
}

/**
 * If another session holds the broker id, retries for as long as that session takes to expire. It may belong to an
 * run of this broker before a reboot, or to a lost machine that this one replaces. A session that outlasts the wait
 * belongs to a running broker, such as the original of a copied directory.
 */
async function registerWhenFree(
  { host, log, zookeeper, config }: StartupContext,
  registration: BrokerRegistration,
  explain: (inUse: Error) => Promise<Error>,
): Promise<number> {
  const { client } = zookeeper;
  // ZooKeeper may grant a longer timeout than configured, and expires a session up to one tick late.
  const waitMs = Math.max(config.zookeeperSessionTimeoutMs, client.sessionTimeoutMs) * 1.5 + REGISTRATION_RETRY_MS;
  let until = host.clock.monotonicMs() + waitMs;
  // A new ZooKeeper leader restarts every session's timeout, and its election disconnects every client.
  const unlisten = client.listen({ connected: () => (until = host.clock.monotonicMs() + waitMs) });
  const taken = new Condition(host, log);
  try {
    for (;;) {
      try {
        const epoch = await zookeeper.run(
          registerBroker(registration, host.clock.wallMs(), { id: zookeeper.sessionId, earlier: [] }),
        );
        taken.end("Broker id is free again", { brokerId: registration.id });
        return epoch;
      } catch (error) {
        if (errorCode(error) !== "ERR_BROKER_ID_IN_USE") throw error;
        if (host.clock.monotonicMs() >= until) throw await explain(toError(error));
        taken.holds(() => ({
          message: "Broker id is already registered; waiting for the other session to expire",
          reason: toError(error).message,
          action: "After a crash or a reboot, wait. If another broker has this broker.id, give this one its own",
          fields: { brokerId: registration.id, waitMs },
        }));
        await sleep(host.timers, REGISTRATION_RETRY_MS);
      }
    }
  } finally {
    unlisten();
    taken.close();
  }
}
