import { must } from "../../lib/assert.ts";
import { counted, lineIf, someOf } from "../../lib/text/wording.ts";
import { readSettings } from "../../disaster-recovery/backup/cluster-reads.ts";
import { awaitLeaders, closedIn, reopenSource } from "../../disaster-recovery/standby/close-source.ts";
import { currentCopies } from "../../disaster-recovery/standby/cuts.ts";
import { APPLY_LOCK, awaitLock, readCuts } from "../../disaster-recovery/standby/journal.ts";
import { Link, requireSource, standbyError } from "../../disaster-recovery/standby/site.ts";
import { CLOSING_CONFIGS } from "../../kafka/marks/standby.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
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
      const own = await reopenSource(host.disk, directory, source);
      const names = currentCopies(cut).map((copy) => copy.name);
      const settings = await readSettings(source.admin, names);
      const others = new Set(closedIn(settings)).difference(new Set(own));
      // An earlier run may have changed a topic without seeing its leaders follow, so all of them are asked.
      const present = await source.admin.cluster.topics({ internal: false });
      const open = present.filter(
        (topic) => settings.get(topic.name)?.code === ErrorCode.NONE && !others.has(topic.name),
      );
      const left = await awaitLeaders(source.admin, open, "open", options.timeout);
      return { opened: [...new Set(own).difference(new Set(left))], unconfirmed: left, closed: [...others] };
    });
    const problems = [
      ...lineIf(
        unconfirmed.length > 0,
        `A leader of ${someOf(unconfirmed)} has not confirmed in ${options.timeout} ms that it takes writes. ` +
          "Check the source's brokers, and run this command again.",
      ),
      ...lineIf(
        closed.length > 0,
        `A take-over through another directory has closed ${someOf(closed)}. Run this command with that directory. ` +
          `If it is gone, set ${Object.keys(CLOSING_CONFIGS).join(" and ")} at the source to their earlier values, or unset them.`,
      ),
    ];
    const result = { opened, problems };
    return conclude(result, options, io, [
      ...lineIf(
        opened.length + unconfirmed.length === 0,
        `No topic of the source is closed by a take-over through ${directory}.`,
      ),
      ...lineIf(
        opened.length > 0,
        `The source takes writes again in ${counted(opened.length, "topic")}: ${someOf(opened)}. The standby does not get them.`,
      ),
    ]);
  } finally {
    await lock.release();
  }
}
