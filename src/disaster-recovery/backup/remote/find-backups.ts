import type { Host } from "../../../host/host.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import { summaryOf, type BackupSummary } from "../check.ts";
import { backupIds, newestUpload } from "./layout.ts";
import type { Remote } from "./remote.ts";
import { fetchManifest } from "./staging.ts";

export interface RemoteBackup {
  readonly folder: Remote;
  readonly upload: string;
}

export type Choice = { readonly path: string } & (BackupSummary | { readonly problem: string });

/** The backups with a finished upload. `remote` is the folder of one, or the folder above. */
export async function findBackups(remote: Remote): Promise<RemoteBackup[]> {
  const listing = await remote.list();
  const own = newestUpload(listing);
  if (own !== undefined) return [{ folder: remote, upload: own }];
  const found: RemoteBackup[] = [];
  for (const id of backupIds(listing)) {
    const folder = remote.subfolder(id);
    const upload = newestUpload(await folder.list());
    if (upload !== undefined) found.push({ folder, upload });
  }
  return found;
}

/** Oldest first. A backup that cannot be read does not hide the others. */
export async function describeBackups(host: Host, root: string, backups: readonly RemoteBackup[]): Promise<Choice[]> {
  const choices: Choice[] = [];
  for (const { folder, upload } of backups) {
    try {
      choices.push({ path: folder.path, ...summaryOf(await fetchManifest(host, root, folder, upload)) });
    } catch (error) {
      if (!isOperational(error)) throw error;
      choices.push({ path: folder.path, problem: toError(error).message });
    }
  }
  const timeOf = (choice: Choice): number => ("time" in choice ? Date.parse(choice.time) : 0);
  return choices.toSorted((a, b) => timeOf(a) - timeOf(b));
}
