import { requireTopics } from "../../disaster-recovery/backup/check.ts";
import { requireManifest } from "../../disaster-recovery/backup/format/manifest.ts";
import { acceptGaps } from "../../disaster-recovery/backup/losses.ts";
import { releaseHolds } from "../../disaster-recovery/backup/prune/holds.ts";
import { Store } from "../../disaster-recovery/backup/save/store.ts";
import { UsageError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { BackupArguments } from "./backup.ts";
import { conclude, withProgress } from "./transfer.ts";

/** `odradek backup --release`. It changes only the manifest, and leaves the pruning to later runs. */
export async function release(path: string, options: BackupArguments, io: AdminIo): Promise<number> {
  const { topic: topics } = options;
  if (topics === undefined) throw new UsageError("--release needs --topic: name the topics whose lost records may go");
  const { released, accepted } = await withProgress(path, options, io, async (common) => {
    const { clusterId } = await requireManifest(io.host.disk, common.directory);
    const store = await Store.open(io.host, common.directory, clusterId, {});
    try {
      requireTopics(store.manifest, common);
      const names = releaseHolds(store.manifest, topics);
      const gaps = acceptGaps(store.manifest, topics);
      if (names.length + gaps.length > 0) await store.checkpoint();
      return { released: names, accepted: gaps };
    } finally {
      await store.close();
    }
  });
  const lines = topics.map((name) =>
    released.includes(name)
      ? `Released the held records of topic ${name}. Later runs prune them once --keep has passed.`
      : `Topic ${name} has no held records.`,
  );
  for (const name of accepted) lines.push(`The next run ends the warning of the gap in topic ${name}.`);
  const result = { released, problems: [] };
  return conclude(result, options, io, lines);
}
