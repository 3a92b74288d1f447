import { OperationalError } from "../../../lib/error.ts";
import type { Answer, Begin } from "../../coordinators/transaction/types.ts";
import type { PartitionLog } from "../../log/log.ts";
import { errorName } from "../../protocol/error-codes.ts";
import {
  batchBaseOffset,
  batchIsControl,
  batchLastOffset,
  batchProducerId,
  wholeBatchSize,
} from "../../records/batch.ts";
import type { OpenTransaction } from "../../replication/open-transactions.ts";

const READ_BYTES = 256 * 1024;

/** Whether the coordinator's answer proves that the transaction was committed. Rejects if the log cannot be read. */
export async function isProvenCommit(log: PartitionLog, open: OpenTransaction, answer: Answer): Promise<boolean> {
  if (answer.kind === "committed") return true;
  if (!("begin" in answer) || open.followsHole) return false;
  const { begin } = answer;
  const leaderEpoch = log.epochs.findLast(({ startOffset }) => startOffset <= open.firstOffset)?.epoch;
  // After a loss, a later transaction may have a lower offset, but only in a later leader epoch.
  if (leaderEpoch === undefined || leaderEpoch > begin.leaderEpoch) return false;
  if (open.firstOffset < begin.offset) return answer.kind === "committedUpTo";
  return leaderEpoch === begin.leaderEpoch && !(await mayHaveMarkerSince(log, begin, open));
}

/** An offset that is missing may have had one. The range is what the partition took during one verification. */
async function mayHaveMarkerSince(log: PartitionLog, begin: Begin, open: OpenTransaction): Promise<boolean> {
  for (let next = begin.offset; next < open.firstOffset;) {
    if (next < log.startOffset) return true;
    const read = await log.read({
      offset: next,
      maxBytes: READ_BYTES,
      maxOffset: open.firstOffset,
      minOneMessage: true,
    });
    if (read.kind === "refused") throw new OperationalError(errorName(read.error), read.message);
    const bytes = Buffer.concat(read.chunks);
    const from = next;
    for (
      let at = 0, size;
      next < open.firstOffset && (size = wholeBatchSize(bytes, at, bytes.length)) > 0;
      at += size
    ) {
      if (batchBaseOffset(bytes, at) !== next) return true;
      if (batchIsControl(bytes, at) && batchProducerId(bytes, at) === open.producerId) return true;
      next = batchLastOffset(bytes, at) + 1;
    }
    if (next === from) return true;
  }
  return false;
}
