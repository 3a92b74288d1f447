import { readManifest, type Manifest } from "../backup/format/manifest.ts";
import type { Disk } from "../../host/disk.ts";
import type { StandbyRecord } from "../../kafka/znodes/standby.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { readCuts, type CutManifest } from "./journal.ts";

/** Why a take-over cannot use this directory. Undefined if it can, or if the standby has nothing yet. */
export async function directoryProblem(disk: Disk, root: string, record: StandbyRecord): Promise<string | undefined> {
  try {
    // In this order, the manifest is at least as new as the cut, even while a follower runs.
    const { newest } = await readCuts(disk, root);
    const manifest = await readManifest(disk, root);
    if (record.hasCut && record.id !== manifest?.id)
      return `${root} is not the follower's directory. Run this command where the follower ran`;
    if (!record.hasCut || manifest === undefined) return undefined;
    if (newest === undefined)
      return `the last cut in ${root} is damaged or missing. A follower that reaches the source writes a new one`;
    return missingRecordsProblem(root, manifest, newest);
  } catch (error) {
    if (!isOperational(error)) throw error;
    return toError(error).message;
  }
}

export function missingRecordsProblem(root: string, manifest: Manifest, cut: CutManifest): string | undefined {
  const hasRecordsOfCut = cut.topics.every(({ partitions }, index) =>
    partitions.every(({ next }, partition) => next <= (manifest.topics[index]?.partitions[partition]?.next ?? -1)),
  );
  if (manifest.id === cut.id && hasRecordsOfCut) return undefined;
  return `the backup in ${root} lacks the standby's last cut. Bring back its newest backup.json`;
}
