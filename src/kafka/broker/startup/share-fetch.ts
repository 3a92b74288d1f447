import type { StateLimit } from "../../../host/state-limits.ts";
import { cachedShareGroupSettings, type ShareGroupSettings } from "../../config/share-group-config.ts";
import { SharePartitions } from "../../share/share-partitions.ts";
import type { Faults } from "../../znodes/demotion-policy.ts";
import { sanitizeName } from "../../znodes/names.ts";
import { DeadLetterWriter } from "../dead-letters/dead-letter-writer.ts";
import { ShareSessions } from "../share-fetch/share-sessions.ts";
import type { ShareServices } from "../share-fetch/share-view.ts";
import { ShareStateClient } from "../share-fetch/state-client.ts";
import type { StartupContext } from "./context.ts";
import type { Coordinators } from "./coordinators.ts";
import { peersOf } from "./links.ts";
import type { Replication } from "./replication.ts";

/** Creates what a leader needs to serve share groups. None of it does anything before the first share fetch. */
export function createShareServices(
  context: StartupContext,
  { replicas }: Replication,
  { groups, offsetsTopic }: Coordinators,
): ShareServices & { close(): void } {
  const { host, brokerId, config, metadata, topicIds, groupConfigs } = context;
  const log = host.log.child("share");
  const parse = cachedShareGroupSettings(config);
  const settingsOf = (groupId: string): ShareGroupSettings => parse(groupConfigs.get(sanitizeName(groupId)));
  const peers = peersOf(context);
  const faults = (): Faults => context.membership.faults;
  const letters = new DeadLetterWriter({ ...context, peers, faults, log, settingsOf });
  const store = new ShareStateClient({ peers, faults, log, offsetsTopic, local: groups.shareStates });
  const partitions = new SharePartitions({ host, logger: log, store, letters, settingsOf });
  const limit: StateLimit = context.statePool.add("share_sessions", { bytes: () => sessions.bytes + partitions.bytes });
  const sessions = new ShareSessions(config.groupShareMaxShareSessions, limit);
  return {
    host,
    brokerId,
    metadata,
    topicIds,
    replicas,
    sessions,
    partitions,
    relayedStates: store.relayed,
    limit,
    fetchBytesMax: config.fetchMaxBytes,
    settingsOf,
    close: () => {
      partitions.close();
      sessions.close();
      store.close();
      letters.close();
    },
  };
}
