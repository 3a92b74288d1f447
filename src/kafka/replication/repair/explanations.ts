import type { ConditionReport } from "../../../host/condition.ts";
import type { OperatorWait, Wait } from "./plan.ts";

/** Tells an operator what a repair waits for, and what to do. */

type Explanation = Pick<ConditionReport, "reason" | "action">;

const UNLISTED_MAX = 100;

export function explanationOf(wait: Wait, topic: string): Explanation {
  const recover = `odradek recover --topic ${topic}`;
  if (wait.for === "consent")
    return {
      reason: "no in-sync replica has the partition's log any more, so it stays offline until that loss is accepted",
      action:
        "If a disk is not mounted, stop the broker, mount it and start again. " +
        `Otherwise run "${recover}", and restore the topic from a backup`,
    };
  const corrupt = wait.for === "replicas" ? (wait.corrupt ?? []) : [];
  if (corrupt.length > 0)
    return {
      reason: `brokers ${corrupt.join(", ")} may have the missing records, but their replicas are corrupt too`,
      action:
        "Start any other replica that is down, or restore the segment on those brokers from a copy. " +
        `To give up those records instead, run "${recover}"`,
    };
  if (wait.for === "replicas")
    return {
      reason: `brokers ${wait.brokers.join(", ")} may have the missing records and do not respond`,
      action: `Start them. To give up those records instead, run "${recover} --lost ${wait.brokers.join()}"`,
    };
  if (wait.for === "room")
    return {
      reason: `the repair needs ${Math.max(0, wait.bytes)} bytes beyond the disk's reserve`,
      action: "Free space on this disk, or move the replica to another broker",
    };
  if (wait.for === "operator") return explanationOfConflict(wait, recover);
  return EXPLANATIONS[wait.for];
}

function explanationOfConflict({ conflict, unlisted }: OperatorWait, recover: string): Explanation {
  const { earlier, later, mayBeMisplaced } = conflict;
  const more = unlisted.length > UNLISTED_MAX ? ", and others that odradek-segments does not list" : "";
  const leftovers =
    unlisted.length > 0
      ? `these segments, which the log did not have at its last stop: ${unlisted.slice(0, UNLISTED_MAX).join(", ")}${more}`
      : "all segments of the earlier copy, which may be more than one of these two";
  const ifMisplaced =
    `If nobody has copied files here, the last batch of ${earlier.path} has a corrupt offset. ` +
    `To give up that batch, run "${recover}". `;
  return {
    reason: `the segments ${earlier.path} and ${later.path} overlap, and their records do not show which is right`,
    action:
      "This happens when a directory is copied over an earlier copy. Stop the broker, and copy this partition's " +
      `directory again with "rsync -a --delete --checksum". Without the original, move out the files of ${leftovers}. ` +
      `${mayBeMisplaced ? ifMisplaced : ""}See docs/operate/damage.md#overlapping-segments`,
  };
}

const EXPLANATIONS = {
  leader: {
    reason: "the partition has no working leader",
    action:
      'Start the brokers in its ISR, and check their logs. If they are lost for good, run "odradek recover --lost ID"',
  },
  controller: { reason: "the controller has not acted", action: "Check that ZooKeeper is up and has a controller" },
  disk: { reason: "the log is corrupt again after each repair", action: "Replace the disk" },
} as const;
