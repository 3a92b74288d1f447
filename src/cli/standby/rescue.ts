import { DamagedFile, requireManifest, type TopicCopy } from "../../disaster-recovery/backup/format/manifest.ts";
import type { File } from "../../host/disk.ts";
import { makeDirectoryDurably } from "../../host/durable-directory.ts";
import type { Host } from "../../host/host.ts";
import { must } from "../../lib/assert.ts";
import { counted, lineIf } from "../../lib/text/wording.ts";
import { SCHEMAS_TOPIC } from "../../schemas/topic.ts";
import { readOffsetGap } from "../../disaster-recovery/standby/gap.ts";
import { FOLLOWER_LOCK, readCuts, readUnfollowed, type CutManifest } from "../../disaster-recovery/standby/journal.ts";
import { deletedBeyond, recordsBeyond, reusedOffsets } from "../../disaster-recovery/standby/rescue.ts";
import { Link, standbyError } from "../../disaster-recovery/standby/site.ts";
import { backUpSource } from "../../disaster-recovery/standby/source-run.ts";
import { conclude, withProgress, type TransferArguments } from "../backup/transfer.ts";
import { jsonLine } from "../records/record-json.ts";
import { reusedLines } from "./gap-text.ts";
import { connectSource, type StandbyIo } from "./sites.ts";
import { savedSourceName, sourceNameOf, type SourceArguments } from "./source.ts";

/** `odradek standby rescue`: backs up a source that has returned, and exports what the standby never got. */

interface Rescued {
  readonly topic: string;
  readonly records: number;
  readonly file: string;
}

type Options = TransferArguments & SourceArguments & { readonly withoutSource?: boolean };

/** Leaves room for the copy's number and the suffix in a file name of 255 bytes. */
const NAME_LENGTH_MAX = 200;

export async function rescue(directory: string, options: Options, io: StandbyIo): Promise<number> {
  const { host } = io;
  const { newest: cut } = await readCuts(host.disk, directory);
  if (cut === undefined) throw standbyError(`${directory} has no cut of a standby. Name the follower's directory`);
  const lock = await host.disk.lock(`${directory}/${FOLLOWER_LOCK}`);
  if (lock === undefined)
    throw standbyError(
      `a follower still uses ${directory}. This command is for after a take-over, which ends the follower once its run has finished`,
    );
  try {
    const problems = options.withoutSource === true ? [] : [...(await copyRest(directory, cut, options, io))];
    const rescued: Rescued[] = [];
    const { topics } = await requireManifest(host.disk, directory);
    for (const copy of topics) {
      try {
        const exported = await exportRecords(host, directory, copy, cut);
        if (exported.records > 0) rescued.push(exported);
      } catch (error) {
        if (!(error instanceof DamagedFile)) throw error;
        problems.push(
          `Topic ${copy.name} was not rescued, so read it from the source with odradek consume: ${error.message}.`,
        );
      }
    }
    const offsetGap = await readOffsetGap(host.disk, directory);
    const beyondGap = reusedOffsets(topics, cut, await readUnfollowed(host.disk, directory), offsetGap ?? 0);
    const result = {
      rescued,
      offsetGap: offsetGap ?? null,
      beyondGap,
      problems: [...problems, ...topics.flatMap((copy) => deletedBeyond(copy, cut))],
    };
    return conclude(result, options, io, [
      ...rescued.map(({ topic, records, file }) => `${counted(records, "record")} of ${topic}: ${file}`),
      rescued.length === 0
        ? "Found no record to rescue."
        : "The standby never got these records. To send a file's, run odradek produce TOPIC --json < FILE",
      ...lineIf(
        rescued.some(({ topic }) => topic === SCHEMAS_TOPIC),
        `Do not send those of ${SCHEMAS_TOPIC}. Register their schemas with the same ids, in the mode IMPORT.`,
      ),
      ...reusedLines(beyondGap, offsetGap),
      ...lineIf(problems.length > 0, "The source may have more. Keep it, and run this again when the above is fixed."),
    ]);
  } finally {
    await lock.release();
  }
}

/** Returns the run's problems. */
async function copyRest(
  directory: string,
  cut: CutManifest,
  options: Options,
  io: StandbyIo,
): Promise<readonly string[]> {
  const name = sourceNameOf(options) ?? (await savedSourceName(io.host.disk, directory));
  const source = new Link(connectSource(name, options.timeout, io));
  const run = await withProgress(directory, options, io, (common) =>
    source.use((site) => backUpSource(site, must(cut.clusterId ?? undefined, "the source's ID"), common)),
  );
  return run.problems;
}

async function exportRecords(host: Host, directory: string, copy: TopicCopy, cut: CutManifest): Promise<Rescued> {
  const folder = `${directory}/rescued`;
  const path = `${folder}/${copy.number}-${copy.name.slice(0, NAME_LENGTH_MAX)}.jsonl`;
  let [count, bytes] = [0, 0];
  let file: File | undefined;
  try {
    for await (const records of recordsBeyond(host, directory, copy, cut)) {
      if (file === undefined) {
        await makeDirectoryDurably(host.disk, folder);
        file = await host.disk.open(path, "private");
        await file.truncate(0);
      }
      const lines = Buffer.concat(records.map((record) => jsonLine(record, undefined)));
      await file.write([lines], bytes);
      bytes += lines.length;
      count += records.length;
    }
    await file?.sync();
  } finally {
    await file?.close();
  }
  return { topic: copy.name, records: count, file: path };
}
