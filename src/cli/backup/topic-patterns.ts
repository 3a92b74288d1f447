import type { ClusterTarget } from "../../admin/health/target.ts";
import { requireManifest } from "../../disaster-recovery/backup/format/manifest.ts";
import { isPattern, selectorOf } from "../../disaster-recovery/backup/selection.ts";
import { OperationalError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { askCluster, backupDirectory, type TransferArguments } from "./transfer.ts";

/** Replaces the patterns among the values of `--topic` with names. */

export function withClusterTopics<T extends TransferArguments>(
  target: ClusterTarget,
  options: T,
  io: AdminIo,
): Promise<T> {
  return withNames(options, "the cluster", () =>
    askCluster(target, options, io, ({ cluster }) => cluster.topics({ internal: false })),
  );
}

export function withBackupTopics<T extends TransferArguments>(path: string, options: T, io: AdminIo): Promise<T> {
  return withNames(options, path, async () => (await requireManifest(io.host.disk, backupDirectory(path))).topics);
}

async function withNames<T extends TransferArguments>(
  options: T,
  place: string,
  list: () => Promise<readonly { readonly name: string }[]>,
): Promise<T> {
  const { topic: values = [] } = options;
  if (!values.some(isPattern)) return options;
  const names = (await list()).map(({ name }) => name).toSorted();
  const selected = values.flatMap((text) => {
    const matching = isPattern(text) ? names.filter(selectorOf([text])) : [text];
    if (matching.length > 0) return matching;
    throw new OperationalError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      `--topic ${text}: no topic of ${place} matches. A pattern is a regular expression for the whole name, such as 'orders-.*'`,
    );
  });
  return { ...options, topic: [...new Set(selected)] };
}
