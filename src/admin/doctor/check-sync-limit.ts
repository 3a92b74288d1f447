import { warning, type Finding } from "../finding.ts";
import type { Facts } from "./facts.ts";

/** As in the files that Odradek generates. */
const ADVISED_MS = 4000;
/** With one tick, a single late ping could end the leader's term. */
const TICKS_MIN = 2;

/** How long the members wait for a silent leader. No partition can get a new leader meanwhile. */
export function checkSyncLimit({ nodes, cluster }: Facts): Finding[] {
  // The deployer gives Apache's members the value of their own sample file.
  if (cluster?.members.some(({ state }) => state.kind === "serving" && state.build === undefined)) return [];
  return nodes.flatMap(({ member, isLocal }) => {
    if (member?.settings === undefined) return [];
    const { ticks, servers } = member.settings;
    const canFailOver = !isLocal && servers.length >= 3;
    if (!canFailOver) return [];
    const { tickTime, syncLimit } = ticks;
    const advised = Math.max(TICKS_MIN, Math.floor(ADVISED_MS / tickTime));
    if (syncLimit <= advised) return [];
    const seconds = (count: number): string => `${(count * tickTime) / 1000} s`;
    return warning(
      "long-sync-limit",
      `syncLimit is ${syncLimit} in ${member.file}, so the members wait ${seconds(syncLimit)} for a silent leader. ` +
        `If that server hangs or loses power, writes can stop for ${seconds(syncLimit - advised)} longer than necessary.`,
      `Set syncLimit=${advised} on every member, and restart them one at a time. Keep the value if your machines or ` +
        `disks pause for more than ${seconds(advised)}.`,
    );
  });
}
