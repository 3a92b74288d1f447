import { maxOf } from "../../../lib/collections/lists.ts";
import { nodeText, refusal, type Report } from "../report.ts";

/**
 * Refuses reports from files if the cluster has run since: they would elect replicas that are now behind. A recovery's
 * own writes do not count, so it can be repeated. `given` may include earlier reports of this server.
 */
export function requireRecent(own: readonly Report[], given: readonly Report[]): void {
  const activeMs = maxOf([...own, ...given].flatMap(activityOf), 0);
  // This much shows even if the clocks are wrong.
  const hasAdvanced = ({ broker: then }: Report): boolean => {
    if (then === undefined) return false;
    return own.some(({ broker }) => broker?.id === then.id && broker.generation > then.generation);
  };
  const old = given.filter((report) => report.writtenMs < activeMs || hasAdvanced(report));
  if (old.length > 0)
    throw refusal(
      `nothing was changed, because the cluster has run since these reports were written: ${old.map(nodeText).join("; ")}. ` +
        'Stop all brokers and members, and then run "odradek recover --report" again on every server. If you just did, ' +
        "correct the servers' clocks",
    );
}

/** A time in the server's own future proves nothing, and no new report could follow it. */
function activityOf({ broker, member, writtenMs }: Report): number[] {
  const trees = member?.histories.flatMap(({ clusters }) => clusters) ?? [];
  return [broker, ...trees].flatMap((one) => one?.activeMs ?? []).filter((ms) => ms <= writtenMs);
}
