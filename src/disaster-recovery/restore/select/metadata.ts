import { requireTopics } from "../../backup/check.ts";
import { UNREAD_KINDS } from "../../backup/format/manifest.ts";
import { metadataAt, type BackupMetadata } from "../../backup/format/metadata.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { OperationalError } from "../../../lib/error.ts";
import { counted, timeText } from "../../../lib/text/wording.ts";
import { selectGroupConfigs } from "./select.ts";
import type { Backup, Selection } from "./selection.ts";

/** What `--metadata-only` takes of a backup. It reads no records. */
export async function selectMetadata(transfer: Transfer, backup: Backup): Promise<Selection> {
  const { manifest, options } = backup;
  const way = "metadata-only";
  const { manifest: version, credentials } = await selectVersion(backup);
  requireTopics(version, options);
  if (options.topics === undefined) reportUnread(transfer, version);
  const copies = version.topics.filter(({ name }) => options.topics?.includes(name) ?? true);
  const { directory } = options;
  const topics = copies.map(
    (copy) => ({ way, name: copy.name, directory, copy, restoreId: 0, partitions: [] }) as const,
  );
  const groupConfigs = selectGroupConfigs(version, version, copies, options);
  const clusterDefaults = version.clusterDefaults?.configs;
  return { way, manifest, options, topics, clusterDefaults, access: { ...version, groupConfigs, credentials } };
}

async function selectVersion({ reader, manifest, options: { directory, untilMs } }: Backup): Promise<BackupMetadata> {
  const list = `odradek backup ${directory} --versions`;
  const metadata = await metadataAt(reader.host.disk, directory, manifest, untilMs);
  if (metadata === undefined)
    throw new OperationalError(
      "ERR_BACKUP",
      `--until: the backup has no metadata that old. List its versions with ${list}`,
    );
  reader.notice(`Restoring the metadata that the backup found at ${timeText(metadata.manifest.startedMs)}.`);
  const earlier = manifest.versions.length - 1;
  if (untilMs === undefined && earlier > 0)
    reader.notice(`The backup also has ${counted(earlier, "earlier version")}, which --until selects. See ${list}`);
  return metadata;
}

function reportUnread(transfer: Transfer, version: BackupMetadata["manifest"]): void {
  for (const kind of UNREAD_KINDS) {
    const failure = version.unread[kind];
    if (failure === undefined) continue;
    const wasReadEarlier = version.readMs[kind] !== undefined || version[kind].length > 0;
    if (wasReadEarlier) transfer.notice(`${failure} Those of an earlier run are restored.`);
    else transfer.problems.push(`${failure} Choose another version with --until.`);
  }
}
