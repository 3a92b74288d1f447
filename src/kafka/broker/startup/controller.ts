import { OperationalError } from "../../../lib/error.ts";
import { Controller } from "../../controller/controller.ts";
import type { BrokerLink } from "../../controller/ports.ts";
import type { Advertiser } from "../lifecycle/advertiser.ts";
import type { Membership, StartupContext } from "./context.ts";
import { openControlLink } from "./links.ts";
import type { Registered } from "./registration.ts";

/** Creates this broker's controller, which also re-registers the broker in each new session. The caller starts it. */
export function createController(
  context: StartupContext,
  membership: Membership,
  { sessionFile }: Registered,
  advertiser: Pick<Advertiser, "registration">,
  onRegistered: (sessionId: bigint, epoch: number) => void,
): Controller {
  const { host, log, brokerId, zookeeper, config, settings } = context;
  membership.controller = new Controller({
    host,
    config: {
      brokerId,
      interBrokerListener: config.interBrokerListenerName,
      deleteTopicEnable: config.deleteTopicEnable,
      get uncleanLeaderElectionEnable() {
        return settings.config.uncleanLeaderElectionEnable;
      },
      autoLeaderRebalanceEnable: config.autoLeaderRebalanceEnable,
      leaderImbalancePerBrokerPercentage: config.leaderImbalancePerBrokerPercentage,
      leaderImbalanceCheckIntervalMs: config.leaderImbalanceCheckIntervalSeconds * 1000,
      get registration() {
        return advertiser.registration;
      },
    },
    zookeeper,
    links: {
      open: (broker) => {
        const listenerName = config.interBrokerListenerName;
        const endpoint = broker.endpoints.find((each) => each.listenerName === listenerName);
        return endpoint === undefined
          ? unreachable(
              `broker ${broker.id} has no listener ${listenerName}, which is this broker's inter-broker listener: ` +
                "check listeners and inter.broker.listener.name on both brokers",
            )
          : openControlLink(context, endpoint);
      },
    },
    beforeRegistration: (sessions) =>
      sessionFile.write(sessions).catch((error: unknown) => {
        log.error(
          "Failed to write the ZooKeeper session file; a restart after a crash will wait for the session to expire",
          { error },
        );
      }),
    onRegistered: (epoch) => {
      membership.brokerEpoch = epoch;
      onRegistered(zookeeper.sessionId, epoch);
    },
    onRegistrationFailed: (error) => host.fail(error),
  });
  return membership.controller;
}

/** A link that fails every request. One misconfigured broker must look unreachable, not stop the controller. */
function unreachable(why: string): BrokerLink {
  return { send: () => Promise.reject(new OperationalError("ERR_LISTENER", why)), close: () => undefined };
}
