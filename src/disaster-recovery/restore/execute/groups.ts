import { offsetIn, offsetPath } from "../../../kafka/znodes/consumer-offsets.ts";
import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
import { writeConsumerOffset } from "../../../kafka/znodes/operations.ts";
import { expectCode, getData, sendOne, ZkCode, type Step } from "../../../kafka/znodes/requests.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { REQUESTS_AT_ONCE, type Findings } from "../../backup/transfer.ts";
import type { GroupChanges, ZooKeeperChange } from "../plan/actions.ts";
import { groupProblem, offsetsToCommit } from "../plan/groups.ts";
import { commitOffsets, committedOffsets } from "../survey/group-requests.ts";
import type { Execution } from "./execution.ts";

/** A session ends after --timeout. */
const OFFSETS_PER_SESSION = 200;

/**
 * Consumers may have started while the records were written, so each group is read now. Returns how many got an offset, and
 * the topics of those that have failed.
 */
export async function offerOffsets(
  { transfer, options }: Execution,
  offers: GroupChanges["offers"],
): Promise<{ restored: number; waiting: Set<string> }> {
  const offer = async ({ group, offsets: offered }: (typeof offers)[number]): Promise<"unchanged" | boolean> => {
    const offsets = await committedOffsets(transfer.admin, group);
    const findings: Findings = { notices: [], problems: [] };
    const wanted = offsetsToCommit(findings, { ...group, offsets, hasMembers: false }, offered, options);
    transfer.report(findings);
    return wanted.length === 0 ? "unchanged" : commitOffsets(transfer, group, wanted);
  };
  const waiting = new Set<string>();
  let [restored, done] = [0, 0];
  await forEach(offers, REQUESTS_AT_ONCE, async (one) => {
    const result = await orFailure(offer(one));
    if (result instanceof Error) transfer.problems.push(groupProblem(one.group, result.message));
    if (result === true) restored++;
    else if (result !== "unchanged") for (const { topic } of one.offsets) waiting.add(topic);
    options.onGroups?.(++done, offers.length);
  });
  return { restored, waiting };
}

export async function sendZooKeeperOffsets(
  { options, clusterId }: Execution,
  changes: readonly ZooKeeperChange[],
): Promise<void> {
  for (let at = 0; at < changes.length; at += OFFSETS_PER_SESSION)
    await must(options.zookeeper, "ZooKeeper").run(
      inCluster(clusterId, write(changes.slice(at, at + OFFSETS_PER_SESSION))),
    );
}

/** An offset that a consumer has committed since the survey stays. */
function* write(changes: readonly ZooKeeperChange[]): Step<void> {
  for (const change of changes) {
    const read = getData(offsetPath(change));
    const present = offsetIn(expectCode(read, yield* sendOne(read), ZkCode.NO_NODE));
    if (present === change.replaces)
      yield* writeConsumerOffset(change.group, change.topic, change.partition, change.offset);
  }
}
