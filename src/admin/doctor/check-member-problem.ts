import { RETIRE_COMMAND } from "../../lib/network/replacement-order.ts";
import type { MemberProblem } from "../../zookeeper/client/four-letter-word.ts";
import { problem, type Finding } from "../finding.ts";

export const IF_MOST_ARE_LOST = 'If half or more are lost for good, run "odradek recover" before you start empty ones.';

const TEXTS: Readonly<Record<MemberProblem["kind"], { code: string; state: string; fix: string }>> = {
  "disk-stalled": {
    code: "member-disk-stalled",
    state: "has a hung or very slow disk",
    fix: "Check that disk and its file system with dmesg and iostat. The member recovers without a restart.",
  },
  "leader-unreachable": {
    code: "no-quorum",
    state: "runs, but is not part of a quorum",
    fix: "Check the network and the firewalls between this member and the leader's quorum port.",
  },
  "peers-unreachable": {
    code: "no-quorum",
    state: "runs, but is not part of a quorum",
    fix: `Start those members. If they run, check the network and the firewalls between them and this member. ${IF_MOST_ARE_LOST}`,
  },
  "duplicate-member": {
    code: "duplicate-member",
    state: "has a duplicate follower",
    fix: `They evict each other. Retire the one that the members' server lines do not name, as root on it: "${RETIRE_COMMAND}".`,
  },
};

/** A problem that the member `name` reports itself. It may not be visible from this machine. */
export function checkMemberProblem(name: string, { kind, reason }: MemberProblem): Finding {
  const { code, state, fix } = TEXTS[kind];
  return problem(code, `${name} ${state}: ${reason}.`, fix);
}
