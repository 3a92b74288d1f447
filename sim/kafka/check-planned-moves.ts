import { Violation } from "../zookeeper/violation.ts";
import type { FinalLog } from "./check-records.ts";
import type { BrokerLogLine } from "./cluster-world.ts";
import type { PlainProducer } from "./producers.ts";

/** With one of these, a broker says that the next move may lose records. */
export const MOVE_WARNINGS: readonly string[] = [
  "Followers lack acks=1 records of partitions whose leader is to move",
  "Moving leaders that do not answer; their last acks=1 records may be lost",
  "Moving leaders that cannot be told beforehand",
];
/** A stopping broker warns once, and may ask the controller several times. */
const WARNED_MS = 10_000;

/** Invariant: a planned move loses no record that was acknowledged with acks=1, unless a broker has warned of that. */
export class PlannedMoveCheck {
  /** By partition name: the leader epochs that a planned move has ended. */
  readonly #ended = new Map<string, Set<number>>();
  #warnedMs = -Infinity;
  /** How many moves have ended an epoch in which records were acknowledged. */
  checked = 0;

  record({ message, fields }: BrokerLogLine, nowMs: number): void {
    if (MOVE_WARNINGS.includes(message)) this.#warnedMs = nowMs;
    const isElection = fields["election"] === "preferred" || fields["election"] === "controlledShutdown";
    const isPlanned = isElection || message === "Reassignment has moved a leader";
    if (!isPlanned || nowMs - this.#warnedMs < WARNED_MS) return;
    this.#ended.getOrInsert(String(fields["partition"]), new Set()).add(Number(fields["leaderEpoch"]) - 1);
  }

  /** Only for a partition that loses no committed record. */
  check(log: FinalLog, producer: PlainProducer): void {
    const ended = this.#ended.get(log.name) ?? new Set();
    this.checked += ended.intersection(new Set(producer.epochs.values())).size;
    for (const [index, epoch] of producer.epochs) {
      const offset = producer.acknowledged.get(index) ?? -1;
      const value = `${producer.options.name}:${index}`;
      const isLost = offset >= log.startOffset && log.records.get(offset) !== value;
      if (isLost && ended.has(epoch))
        throw new Violation(
          "a planned move loses no acks=1 record",
          `${value} was acknowledged at ${offset} in leader epoch ${epoch}, and ${log.name} does not hold it`,
        );
    }
  }
}
