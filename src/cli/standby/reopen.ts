import { must } from "../../lib/assert.ts";
import { counted, lineIf, someOf } from "../../lib/text/wording.ts";
import { readSettings } from "../../disaster-recovery/backup/cluster-reads.ts";
import { awaitLeaders, closedIn, reopenSource } from "../../disaster-recovery/standby/close-source.ts";
import { currentCopies } from "../../disaster-recovery/standby/cuts.ts";
import { APPLY_LOCK, awaitLock, readCuts } from "../../disaster-recovery/standby/journal.ts";
import { Link, requireSource, standbyError } from "../../disaster-recovery/standby/site.ts";
import { CLOSING_CONFIG } from "../../kafka/marks/standby.ts";
import { conclude, type TransferArguments } from "../backup/transfer.ts";
import { connectSource, type StandbyIo } from "./sites.ts";
import { savedSourceName, sourceNameOf, type SourceArguments } from "./source.ts";

/** `odradek standby reopen`: opens the source's topics that a planned take-over has closed. */
export async function reopen(
  directory: string,
  options: TransferArguments & SourceArguments,
  io: StandbyIo,
): Promise<number> {
  const { host } = io;
  const { newest: cut } = await readCuts(host.disk, directory);
  if (cut === undefined) throw standbyError(`${directory} has no cut of a standby. Name the follower's directory`);
  const name = sourceNameOf(options) ?? (await savedSourceName(host.disk, directory));
  const lock = await awaitLock(host, `${directory}/${APPLY_LOCK}`, options.timeout);
  if (lock === undefined)
    throw standbyError("a take-over or a follower is writing to the standby. Wait for it, and run this command again");
  try {
    const link = new Link(connectSource(name, options.timeout, io));
    const { opened, unconfirmed, closed } = await link.use(async (source) => {
      await requireSource(source, must(cut.clusterId ?? undefined, "the source's ID"));
      const own = new Set(await reopenSource(host.disk, directory, source));
      const copies = currentCopies(cut);
      const others = copies.map((copy) => copy.name).filter((topic) => !own.has(topic));
      return {
        opened: [...own],
        unconfirmed: await awaitLeaders(
          source.admin,
          copies.filter((copy) => own.has(copy.name)),
          "open",
          options.timeout,
        ),
        closed: closedIn(await readSettings(source.admin, others)),
      };
    });
    const problems = [
      ...lineIf(
        unconfirmed.length > 0,
        `A leader of ${someOf(unconfirmed)} has not confirmed the change in ${options.timeout} ms, and refuses writes until it ` +
          "has caught up. Check the source's brokers.",
      ),
      ...lineIf(
        closed.length > 0,
        `A take-over through another directory has closed ${someOf(closed)}. Run this command with that directory. ` +
          `If it is gone, set ${CLOSING_CONFIG} at the source to its earlier value, or unset it.`,
      ),
    ];
    const result = { opened, problems };
    return conclude(result, options, io, [
      opened.length === 0
        ? `No topic of the source is closed by a take-over through ${directory}.`
        : `The source takes writes again in ${counted(opened.length, "topic")}: ${someOf(opened)}. The standby does not get them.`,
    ]);
  } finally {
    await lock.release();
  }
}
