import { must } from "../../../lib/assert.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { uncopiedSelectionOf } from "../plan/newer-records.ts";
import type { PresentTopic } from "../plan/survey.ts";
import { Evidence, requireNoContradiction, type Cut } from "../select/arrivals.ts";
import type { RestoreOptions, SelectedTopic } from "../select/selection.ts";
import { visitCommitted } from "./fetches.ts";

/**
 * A topic that returns to a time after its last backup keeps its own records up to that time. Those arrived between that
 * backup and now, so their timestamps are checked like those of the backup's records. Throws ERR_BACKUP.
 */
export async function requirePlausibleUncopied(
  transfer: Transfer,
  topic: SelectedTopic,
  present: PresentTopic,
  options: RestoreOptions,
): Promise<void> {
  const untilMs = must(options.untilMs, "the time to return to");
  const cuts: Cut[] = [];
  await transfer.inLanes(
    [...present.partitions.entries()],
    async ([partition, { sourceStart = 0, next: end }], channel) => {
      const { next, complete } = must(topic.copy.partitions[partition], "the partition's copy");
      const records = uncopiedSelectionOf(topic, partition, untilMs);
      if (records === undefined) return;
      const wants = (offset: number): boolean => offset < end && records.cutOffset === undefined;
      const range = { topic: present.name, partition, from: Math.max(next, sourceStart), wants };
      await visitCommitted(transfer, range, channel, records.visit);
      const evidence = new Evidence(records, untilMs);
      evidence.addRun(topic.copy.seenMs, next, complete);
      evidence.addPresent(transfer.host.clock.wallMs());
      cuts[partition] = { name: `${present.name}-${partition}`, next, evidence };
    },
  );
  requireNoContradiction(cuts.flat(), options);
}
