import { currentCopies } from "../../disaster-recovery/standby/cuts.ts";
import { readCuts } from "../../disaster-recovery/standby/journal.ts";
import { findNeeds } from "../../disaster-recovery/standby/move/needs.ts";
import type { Source } from "../../disaster-recovery/standby/site.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { counted } from "../../lib/text/wording.ts";
import type { TransferArguments } from "../backup/transfer.ts";
import type { AdminIo } from "../connection/admin-session.ts";

/** Prints the topics of a move, and what it does not bring. */
export async function printMoveNeeds(
  directory: string,
  sites: { readonly standby: Source; readonly source: Source | undefined },
  { json }: TransferArguments,
  io: AdminIo,
): Promise<void> {
  const cut = (await readCuts(io.host.disk, directory).catch(ignoreOperational))?.newest;
  if (cut?.selection === undefined) return;
  const needs = await findNeeds({ directory, cut, ...sites });
  const print = json === true ? io.err : io.out;
  const names = currentCopies(cut).map(({ name }) => name);
  print(`The move has ${counted(names.length, "topic")}: ${names.toSorted().join(", ")}`);
  if (needs.length > 0) print("It brings only these topics and the groups' offsets in them:");
  for (const { text, commands = [], shellCommands = [] } of needs) {
    print(`  ${text}`);
    for (const command of commands) print(`    odradek ${command}`);
    for (const command of shellCommands) print(`    ${command}`);
  }
  if (needs.some(({ commands }) => commands !== undefined))
    print("  Add the options that name this cluster, such as -f or --bootstrap, to each odradek command.");
}
