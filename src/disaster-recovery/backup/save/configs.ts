import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { movesInProgress } from "../../../kafka/client/admin/reassignments.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { batchesOf } from "../../../lib/collections/lists.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { readSettings, TOPICS_PER_REQUEST, type TopicSettings } from "../cluster-reads.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../transfer.ts";
import { readApart } from "./attempts.ts";

export interface TopicConfigs {
  /** Lacks the topics that could not be described. */
  readonly settings: ReadonlyMap<string, TopicSettings>;
  /** The replication factor of each topic whose first partition is being moved. */
  readonly moving: ReadonlyMap<string, number>;
}

export async function readConfigs(transfer: Transfer, topics: readonly TopicDescription[]): Promise<TopicConfigs> {
  const names = topics.map(({ name }) => name);
  const settings = new Map<string, TopicSettings>();
  let reason: string | undefined;
  let failure: Error | undefined;
  const describe = async (some: readonly string[]): Promise<void> => {
    const found = failure ?? (await readApart(transfer, (admin) => readSettings(admin, some)));
    if (found instanceof Error) return void (failure = found);
    for (const [name, one] of found)
      if (one.code === ErrorCode.NONE) settings.set(name, one);
      else reason = `the broker returned ${errorName(one.code)}`;
  };
  const [moves] = await Promise.all([
    readApart(transfer, async ({ client }) => (await movesInProgress(client)) ?? []),
    forEach([...batchesOf(names, TOPICS_PER_REQUEST)], REQUESTS_AT_ONCE, describe),
  ]);
  reason = failure?.message ?? reason;
  const missing = names.filter((name) => !settings.has(name));
  if (missing.length > 0)
    transfer.problems.push(
      `The configs of ${counted(missing.length, "topic")} (${someOf(missing)}) were not copied: ${reason}. A restore ` +
        "uses those of an earlier run, or else the cluster's defaults, so give it --keep-records.",
    );
  const first = moves instanceof Error ? [] : moves.filter(({ partition }) => partition === 0);
  return {
    settings,
    moving: new Map(first.map(({ topic, replicas, adding }) => [topic, replicas.length - adding.length])),
  };
}
