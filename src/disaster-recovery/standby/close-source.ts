import type { Admin } from "../../admin/admin.ts";
import { isClosedByTakeOver, isSetByTakeOver } from "../../kafka/marks/closed.ts";
import { readSettings, type TopicSettings } from "../backup/cluster-reads.ts";
import type { TopicCopy } from "../backup/format/manifest.ts";
import { REQUESTS_AT_ONCE } from "../backup/transfer.ts";
import type { Disk } from "../../host/disk.ts";
import type { ConfigChange } from "../../kafka/client/admin/cluster-admin.ts";
import { groupByLeader } from "../../kafka/client/by-leader.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { CLOSING_CONFIG, CLOSING_CONFIGS, MARKER_CONTENT_BYTES } from "../../kafka/marks/standby.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { ignoreCodes, ignoreOperational } from "../../lib/error.ts";
import { lineIf, someOf } from "../../lib/text/wording.ts";
import { topicsOf } from "../writer/open.ts";
import { readClosedTopics, saveClosedTopics, type EarlierConfigs } from "./journal.ts";
import type { Source } from "./site.ts";

/** Closes topics of the source to writes, and opens them again. The directory knows which, and the configs that they had. */

/** Returns a line for the topics that the source keeps open, for each of its reasons. */
export async function closeSource(
  disk: Disk,
  directory: string,
  { admin }: Source,
  copies: readonly TopicCopy[],
  timeoutMs: number,
): Promise<string[]> {
  const topics = copies.map(({ name }) => name);
  const earlier = await readClosedTopics(disk, directory);
  const refusals: { topic: string; reason: string }[] = [];
  const open: string[] = [];
  for (const [topic, { code, overrides }] of await readSettings(admin, topics)) {
    if (code !== ErrorCode.NONE) refusals.push({ topic, reason: errorName(code) });
    else if (!isClosedByTakeOver(overrides)) {
      earlier.set(topic, Object.fromEntries(Object.keys(CLOSING_CONFIGS).map((key) => [key, overrides[key]])));
      open.push(topic);
    }
  }
  await saveClosedTopics(disk, directory, earlier);
  const alter = async (topic: string, configs: EarlierConfigs): Promise<number> => {
    const outcome = await admin.cluster
      .alterConfigs({ type: "topic", name: topic }, changesTo(configs))
      .catch(ignoreCodes("ERR_UNSUPPORTED_VERSION"));
    return outcome?.code ?? ErrorCode.UNSUPPORTED_VERSION;
  };
  const uncompressed: string[] = [];
  await forEach(open, REQUESTS_AT_ONCE, async (topic) => {
    if ((await alter(topic, CLOSING_CONFIGS)) === ErrorCode.NONE) return;
    // A managed service may let its users change the limit, but not the compression.
    const code = await alter(topic, { [CLOSING_CONFIG]: CLOSING_CONFIGS[CLOSING_CONFIG] });
    if (code === ErrorCode.NONE) uncompressed.push(topic);
    else refusals.push({ topic, reason: errorName(code) });
  });
  const refused = Array.from(
    Map.groupBy(refusals, ({ reason }) => reason),
    ([reason, some]) =>
      `The source still takes writes in ${someOf(some.map(({ topic }) => topic).toSorted())}, because it refused to set ` +
      `${CLOSING_CONFIG} (${reason}). Keep producers away from it.`,
  );
  const refusedTopics = new Set(refusals.map(({ topic }) => topic));
  const closed = copies.filter(({ name }) => !refusedTopics.has(name));
  const unconfirmed = await awaitLeaders(admin, closed, "closed", timeoutMs);
  return [
    ...refused,
    ...lineIf(
      unconfirmed.length > 0,
      `The source may still take writes in ${someOf(unconfirmed)}, because a leader has not confirmed the new ` +
        `${CLOSING_CONFIG} in ${timeoutMs} ms. Keep producers away from it.`,
    ),
    ...lineIf(
      uncompressed.length > 0,
      `The source may still take records of up to ${MARKER_CONTENT_BYTES} bytes in ${someOf(uncompressed.toSorted())}, ` +
        "because it refused to set compression.type. Keep producers away from it.",
    ),
  ];
}

/** A broker that is behind ZooKeeper or its controller still has the earlier limit. Returns the topics that may have such a leader. */
export async function awaitLeaders(
  admin: Admin,
  topics: readonly { readonly name: string; readonly partitions: readonly unknown[] }[],
  wanted: "closed" | "open",
  timeoutMs: number,
): Promise<string[]> {
  const { client } = admin;
  let left = topics.flatMap(({ name: topic, partitions }) => partitions.map((_, partition) => ({ topic, partition })));
  const isAsWanted = (found: TopicSettings | undefined): boolean =>
    found?.code === ErrorCode.NONE && (isClosedByTakeOver(found.overrides) ? "closed" : "open") === wanted;
  const ask = async (): Promise<void> => {
    await client.metadata(topicsOf(left));
    const confirmed = new Set<TopicPartition>();
    await forEach(groupByLeader(client, left), REQUESTS_AT_ONCE, async ({ leader, items }) => {
      const settings =
        leader < 0 ? undefined : await readSettings(admin, topicsOf(items), leader).catch(ignoreOperational);
      for (const one of items) if (isAsWanted(settings?.get(one.topic))) confirmed.add(one);
    });
    left = left.filter((one) => !confirmed.has(one));
  };
  if (left.length > 0) await client.retry({ again: () => left.length > 0, retryTimeoutMs: timeoutMs }, ask);
  return topicsOf(left).toSorted();
}

/** Opens what `closeSource` has closed through this directory, and returns those topics. It is safe to repeat. */
export async function reopenSource(disk: Disk, directory: string, { admin }: Source): Promise<string[]> {
  const earlier = await readClosedTopics(disk, directory);
  if (earlier.size === 0) return [];
  const settings = await readSettings(admin, [...earlier.keys()]);
  const closed = closedIn(settings);
  await forEach(closed, REQUESTS_AT_ONCE, async (topic) => {
    const present = settings.get(topic)?.overrides ?? {};
    const changes = changesTo(earlier.get(topic) ?? {}).filter(({ name }) => isSetByTakeOver(present, name));
    const { code, message } = await admin.cluster.alterConfigs({ type: "topic", name: topic }, changes);
    if (code !== ErrorCode.NONE) throw brokerError(`failed to open topic ${topic} of the source`, code, message);
  });
  for (const [topic, { code }] of settings)
    if (code !== ErrorCode.NONE && code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      throw brokerError(`failed to describe topic ${topic} of the source`, code);
  await saveClosedTopics(disk, directory, new Map());
  return closed;
}

export function closedIn(settings: ReadonlyMap<string, TopicSettings>): string[] {
  return [...settings].filter(([, { overrides }]) => isClosedByTakeOver(overrides)).map(([topic]) => topic);
}

function changesTo(configs: EarlierConfigs): ConfigChange[] {
  return Object.entries(configs).map(([name, value]) =>
    value === undefined ? { kind: "delete", name } : { kind: "set", name, value },
  );
}
