import { freshen } from "../../../run/local-cluster/fresh.ts";
import { absolutePath } from "../../../host/real/system.ts";
import { UsageError } from "../../../lib/error.ts";
import { ExitCode, type CommandIo } from "../../io/command-io.ts";

/** Resets a copied node directory by removing its data and stored identity. */
export async function fresh(
  nodeDirectory: string,
  { yes = false, dryRun = false }: { readonly yes?: boolean; readonly dryRun?: boolean },
  io: CommandIo,
): Promise<number> {
  const directory = absolutePath(nodeDirectory);
  if (!yes && !dryRun)
    throw new UsageError(
      `this deletes the Kafka and ZooKeeper data in ${directory}, and keeps its config and myid: confirm with --yes`,
    );
  const removed = await freshen(directory, { dryRun });
  if (removed.length === 0) io.out(`${directory} has no data to remove`);
  for (const path of removed) io.out(`${dryRun ? "would remove" : "removed"} ${path}`);
  return ExitCode.ok;
}
