import { createHash } from "node:crypto";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { joined } from "../../lib/text/printable.ts";
import { someOf } from "../../lib/text/wording.ts";
import { noteDamage, problemLine, requireTopics, scanCopies, type FileProblem } from "../check.ts";
import {
  readCredentials,
  requireManifest,
  type GroupOffset,
  type Manifest,
  type TopicCopy,
  type UserCredentials,
} from "../format/manifest.ts";
import { possibleLosses } from "../losses.ts";
import type { Transfer, TransferOptions } from "../transfer.ts";
import { chooseCopies } from "./choose-copies.ts";
import { PartitionPlan } from "./partition-plan.ts";

export interface RestoreOptions extends TransferOptions {
  /** Each partition ends before its first record with a later timestamp. */
  readonly untilMs?: number | undefined;
  readonly allowIncomplete?: boolean | undefined;
  /** Takes the offsets that an incomplete run read, instead of those that its records are known to cover. */
  readonly newestOffsets?: boolean | undefined;
  /** Leaves the restored topics without retention limits. */
  readonly keepRecords?: boolean | undefined;
}

export interface TopicPlan {
  readonly copy: TopicCopy;
  /** The same in every restore of this copy. It is even, and far above the IDs that brokers give out. */
  readonly producerId: number;
  readonly partitions: readonly PartitionPlan[];
}

export interface RestorePlan {
  readonly manifest: Manifest;
  readonly topics: readonly TopicPlan[];
  readonly credentials: readonly UserCredentials[];
}

/** Reads and verifies everything that will be restored. Throws ERR_BACKUP_DAMAGED or ERR_BACKUP_INCOMPLETE. */
export async function planRestore(transfer: Transfer, options: RestoreOptions): Promise<RestorePlan> {
  const { host } = transfer.admin.client;
  const manifest = await requireManifest(host.disk, options.directory);
  requireTopics(manifest, options);
  const copies = await chooseCopies(transfer, manifest, options.untilMs);
  const plans = new Map(copies.map((copy) => [copy, planOf(manifest, copy, options)]));
  const problems = await scanCopies(
    host,
    options,
    manifest,
    copies,
    (copy, index) => must(plans.get(copy)?.partitions[index], "the partition's plan").visit,
  );
  const credentials =
    options.topics === undefined
      ? await readCredentials(host.disk, options.directory, manifest).catch(noteDamage(problems))
      : [];
  judge(transfer, problems, options);
  for (const line of possibleLosses(manifest, copies)) transfer.notice(line);
  const topics = [...plans.values()];
  const late = topics.flatMap(({ copy, partitions }) =>
    partitions.flatMap(({ hasLateRecords }, index) => (hasLateRecords ? `${copy.name}-${index}` : [])),
  );
  if (late.length > 0)
    transfer.notice(
      `The timestamps of ${someOf(late)} are out of order. A partition ends before its first record after --until, ` +
        "so some older records behind that one are left out.",
    );
  return { manifest, topics, credentials: credentials ?? [] };
}

const PRODUCER_ID_MIN = 2 ** 52;
const HASH_BYTES = 6;

/** Whether it is the producer ID of a restore of any backup, or that plus one. */
export function isRestoreId(value: number): boolean {
  return value >= PRODUCER_ID_MIN && value < PRODUCER_ID_MIN + 2 * 256 ** HASH_BYTES;
}

function planOf({ id }: Manifest, copy: TopicCopy, { untilMs, newestOffsets }: RestoreOptions): TopicPlan {
  const groups = copy.partitions.map((): GroupOffset[] => []);
  for (const group of copy.groups)
    groups[group.partition]?.push(
      newestOffsets === true && group.newer !== undefined ? { ...group, offset: group.newer, metadata: "" } : group,
    );
  const hash = createHash("sha256").update(`${id} ${copy.number}`).digest().readUIntBE(0, HASH_BYTES);
  return {
    copy,
    producerId: PRODUCER_ID_MIN + 2 * hash,
    partitions: groups.map((ofOne) => new PartitionPlan(ofOne, untilMs)),
  };
}

function judge(transfer: Transfer, problems: readonly FileProblem[], { allowIncomplete }: RestoreOptions): void {
  const refuse = (code: "ERR_BACKUP_DAMAGED" | "ERR_BACKUP_INCOMPLETE", summary: string): never => {
    throw new OperationalError(code, joined([summary, ...problems.map(problemLine)], "\n  "));
  };
  if (problems.some(({ kind }) => kind === "damaged"))
    refuse(
      "ERR_BACKUP_DAMAGED",
      "nothing was restored, because the backup is damaged. Replace these files, or restore other topics with --topic:",
    );
  if (problems.length > 0 && allowIncomplete !== true)
    refuse(
      "ERR_BACKUP_INCOMPLETE",
      "nothing was restored, because the last backup did not finish. Run it again, or restore what it holds with " +
        "--allow-incomplete:",
    );
  for (const problem of problems) transfer.notice(problemLine(problem));
}
