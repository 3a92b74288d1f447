import { downloadBackup } from "../../disaster-recovery/backup/remote/download.ts";
import type { Choice } from "../../disaster-recovery/backup/remote/find-backups.ts";
import { Rclone } from "../../disaster-recovery/backup/remote/rclone.ts";
import type { Remote, RemoteOptions } from "../../disaster-recovery/backup/remote/remote.ts";
import { uploadBackup, type Uploaded } from "../../disaster-recovery/backup/remote/upload.ts";
import { absolutePath } from "../../host/real/system.ts";
import { isOperational, plainMessage, toError } from "../../lib/error.ts";
import { sizeText } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { backupDirectory, conclude, progressBar, summaryText, type TransferArguments } from "./transfer.ts";

/** `odradek backup --remote` and `--download`. */

export interface RemoteArguments extends TransferArguments {
  readonly remote?: string;
  readonly download?: string;
  readonly rcloneConfig?: string;
}

export function remoteAt(path: string, { rcloneConfig, throttle }: RemoteArguments): Remote {
  return new Rclone(path, { configFile: rcloneConfig, bytesPerSecond: throttle });
}

/** A failure becomes a problem, so that the command still reports the local backup. */
export async function upload(
  path: string,
  remote: Remote | undefined,
  options: RemoteArguments,
  io: AdminIo,
  send: typeof uploadBackup = uploadBackup,
): Promise<{ readonly uploaded?: Uploaded; readonly problems: readonly string[] }> {
  if (remote === undefined) return { problems: [] };
  try {
    const uploaded = await withBar(path, remote, options, io, (common) => send(io.host, common));
    return { uploaded, problems: [] };
  } catch (error) {
    if (!isOperational(error)) throw error;
    return { problems: [`The upload failed: ${plainMessage(toError(error))}.`] };
  }
}

export async function download(path: string, from: string, options: RemoteArguments, io: AdminIo): Promise<number> {
  const result = await withBar(path, remoteAt(from, options), options, io, (common) => downloadBackup(io.host, common));
  if ("choices" in result) {
    const problems = [`${from} holds ${result.choices.length} backups. Give --download the path of one.`];
    return conclude({ ...result, problems }, options, io, result.choices.flatMap(choiceLines));
  }
  const { downloaded, backup, complete, problems } = result;
  const lines = [`Downloaded ${sizeText(downloaded.bytes)} of records from ${downloaded.path}.`, summaryText(backup)];
  if (problems.length === 0) lines.push(`It is in ${absolutePath(path)}, and its checksums match.`);
  else
    lines.push(
      "Some files are missing. Run the download again, or restore the other topics with --topic.",
      "Then add the users, ACLs and quotas with --metadata-only.",
    );
  if (!complete) lines.push("The backup's last run was incomplete, so a restore needs --allow-incomplete.");
  return conclude(result, options, io, lines);
}

function choiceLines(choice: Choice): string[] {
  return [choice.path, `  ${"problem" in choice ? `It cannot be read: ${choice.problem}` : summaryText(choice)}`];
}

async function withBar<T>(
  path: string,
  remote: Remote,
  options: RemoteArguments,
  io: AdminIo,
  work: (common: RemoteOptions) => Promise<T>,
): Promise<T> {
  const directory = backupDirectory(path);
  // rclone would take a missing file for an empty one.
  if (options.rcloneConfig !== undefined) await (await io.host.disk.open(options.rcloneConfig, "read")).close();
  const bar = progressBar(options, io);
  const onBytes = (done: number, total: number): void => {
    if (total > 0) bar.show(done / total, `${sizeText(done)} of ${sizeText(total)} transferred`, done === total);
  };
  try {
    return await work({ directory, remote, onBytes });
  } finally {
    bar.stop();
  }
}
