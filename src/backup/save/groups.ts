import { fetchOffsets } from "../../kafka/client/group-offsets.ts";
import { GROUP_METADATA_TOPIC, partitionForKey } from "../../kafka/protocol/internal-topics.ts";
import { errorCode } from "../../lib/error.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import type { GroupOffset, Manifest } from "../format/manifest.ts";
import { isEndsGroup } from "../../kafka/protocol/restore-groups.ts";
import { REQUESTS_AT_ONCE, SHORT_TIMEOUT_MS, type Transfer } from "../transfer.ts";
import { orFailure } from "./attempts.ts";
import { listAllGroups, type Listing } from "./list-groups.ts";
import type { Topology } from "./topology.ts";

export interface GroupOffsets {
  /** Groups with members come first. */
  readonly byTopic: Map<string, GroupOffset[]>;
  /** The groups whose coordinators gave their offsets, or said that they have none. */
  readonly read: ReadonlySet<string>;
  readonly problems: readonly string[];
}

/** Kafka's default, for a user who may not describe the offsets topic. */
const PARTITIONS_DEFAULT = 50;

/** Asks for the offsets of each group that a broker lists or the backup holds. */
export async function readGroupOffsets(
  transfer: Transfer,
  manifest: Manifest,
  topology: Topology,
): Promise<GroupOffsets> {
  const { client } = transfer.admin;
  const { topics, timeoutMs } = transfer.options;
  const problems: string[] = [];
  const partitions = topology.topics.get(GROUP_METADATA_TOPIC)?.partitions.length ?? 0;
  const { groups, coordinators } = await list(transfer, partitions, problems);
  const ids = new Set([...groups.filter(({ state }) => state !== "Empty"), ...groups].map(({ groupId }) => groupId));
  for (const copy of manifest.topics)
    if (copy.retiredMs === undefined && (topics?.includes(copy.name) ?? true))
      for (const { group } of copy.groups) ids.add(group);

  const byTopic = new Map<string, GroupOffset[]>();
  const read = new Set<string>();
  const failures = new Map<string, Error>();
  let patienceMs = timeoutMs;
  const wanted = [...ids].filter((group) => !isEndsGroup(group));
  await forEach(wanted, REQUESTS_AT_ONCE, async (group) => {
    const home = partitionForKey(group, partitions || PARTITIONS_DEFAULT);
    const coordinator = coordinators[home];
    if (coordinator instanceof Error) return void failures.set(group, coordinator);
    if (coordinator !== undefined) client.setCoordinator(group, coordinator);
    let offsets = await orFailure(
      fetchOffsets(client, group, null, { timeoutMs: patienceMs, retryTimeoutMs: patienceMs }),
    );
    // The group was deleted, or is a share group, which has no committed offsets.
    if (errorCode(offsets) === "GROUP_ID_NOT_FOUND") offsets = [];
    if (offsets instanceof Error) {
      failures.set(group, offsets);
      if (!client.isRetriable(offsets)) return;
      coordinators[home] = offsets;
      patienceMs = Math.min(patienceMs, SHORT_TIMEOUT_MS);
      return;
    }
    if (coordinator !== undefined && offsets.length > 0) coordinators[home] = await client.coordinatorOf(group);
    if (offsets.length > 0 || topology.silent.length === 0) read.add(group);
    for (const { topic, partition, offset, metadata } of offsets) {
      if (offset < 0 || partition < 0 || topics?.includes(topic) === false) continue;
      const ofTopic = byTopic.get(topic) ?? [];
      byTopic.set(topic, ofTopic);
      ofTopic.push({ group, partition, offset: Math.min(Number(offset), Number.MAX_SAFE_INTEGER), metadata });
    }
  });
  const [failure] = failures.values();
  if (failure !== undefined)
    problems.push(
      `The offsets of ${counted(failures.size, "group")} (${someOf([...failures.keys()])}) were not copied, and any ` +
        `earlier ones are kept: ${failure.message}.`,
    );
  return { byTopic, read, problems };
}

async function list({ admin }: Transfer, partitions: number, problems: string[]): Promise<Listing> {
  const listing =
    partitions > 0
      ? await listAllGroups(admin.client, partitions)
      : await orFailure(admin.groups.list().then((groups): Listing => ({ groups, coordinators: [] })));
  const failure = listing instanceof Error ? listing : listing.coordinators.find((one) => one instanceof Error);
  if (failure !== undefined) problems.push(`Some groups were not copied: ${failure.message}.`);
  return listing instanceof Error ? { groups: [], coordinators: [] } : listing;
}
