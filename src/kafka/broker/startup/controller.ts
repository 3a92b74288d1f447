import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import type { LiveBroker } from "../../controller/context.ts";
import { Controller } from "../../controller/controller.ts";
import type { BrokerLink } from "../../controller/ports.ts";
import type { Endpoint } from "../../protocol/endpoint.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { Advertiser } from "../lifecycle/advertiser.ts";
import type { Membership, StartupContext } from "./context.ts";
import { openControlLink } from "./links.ts";
import type { Registered } from "./registration.ts";

/** Creates this broker's controller, which also re-registers the broker in each new session. The caller starts it. */
export function createController(
  context: StartupContext,
  membership: Membership,
  { sessionFile, tenure }: Registered,
  advertiser: Pick<Advertiser, "registration">,
  onRegistered: (sessionId: bigint, epoch: number) => void,
  firstLeaderEpoch: ((topic: string) => number) | undefined,
): Controller {
  const { host, log, brokerId, zookeeper, config, settings } = context;
  membership.controller = new Controller({
    host,
    config: {
      brokerId,
      interBrokerListener: config.interBrokerListenerName,
      deleteTopicEnable: config.deleteTopicEnable,
      protectsTopics: config.topicProtectionEnable,
      get uncleanLeaderElectionEnable() {
        return settings.config.uncleanLeaderElectionEnable;
      },
      autoLeaderRebalanceEnable: config.autoLeaderRebalanceEnable,
      leaderImbalancePerBrokerPercentage: config.leaderImbalancePerBrokerPercentage,
      leaderImbalanceCheckIntervalMs: config.leaderImbalanceCheckIntervalSeconds * 1000,
      firstLeaderEpoch,
      onTopicEvent: (event, topic, partitions) => context.outside.topicChanged(event, topic, partitions),
      onDeletionRefused: (topic) => context.outside.deletionRefused(topic),
      get registration() {
        return advertiser.registration;
      },
    },
    zookeeper,
    links: { open: (broker, current) => followingLink(context, broker, current) },
    beforeRegistration: async (sessions) => {
      // A server that was only cut off may have been replaced meanwhile.
      const refusal = await tenure.refusal().catch(ignoreOperational);
      if (refusal !== undefined) return host.fail(refusal);
      await sessionFile.write(sessions).catch((error: unknown) => {
        log.error(
          "Failed to write the ZooKeeper session file; a restart after a crash will wait for the session to expire",
          { error },
        );
      });
    },
    onRegistered: (epoch) => {
      membership.brokerEpoch = epoch;
      onRegistered(zookeeper.sessionId, epoch);
    },
    onRegistrationFailed: (error) => host.fail(error),
  });
  return membership.controller;
}

/** A link to the address that the broker advertises in its latest registration of the same epoch. */
function followingLink(context: StartupContext, broker: LiveBroker, current: () => LiveBroker | undefined): BrokerLink {
  const listenerName = context.config.interBrokerListenerName;
  let latest = broker;
  const address = (): Endpoint | undefined => {
    const now = current();
    if (now?.epoch === broker.epoch) latest = now;
    return latest.endpoints.find((each) => each.listenerName === listenerName);
  };
  const link = openControlLink(context, address, {
    whyUnknown:
      `broker ${broker.id} has no listener ${listenerName}, which is this broker's inter-broker listener: ` +
      "check listeners and inter.broker.listener.name on both brokers",
  });
  return {
    async send(api, version, request) {
      const response = await link.send(api, version, request);
      if ((response as { errorCode?: number }).errorCode !== ErrorCode.STALE_BROKER_EPOCH) return response;
      // Either the broker has registered again, which soon ends this link, or its name has led to another broker.
      link.disconnect();
      throw new OperationalError("BROKER_NOT_AVAILABLE", "the broker at its address has a later registration");
    },
    close: () => link.close(),
  };
}
