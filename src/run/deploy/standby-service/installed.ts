import { FILE_BYTES_MAX, STANDBY_UNIT, STANDBY_UNIT_MARK, STANDBY_UNIT_PATH } from "../layout.ts";
import { textOf, type Answers } from "../remote/ask.ts";
import { bash } from "../remote/script.ts";

/** The follower's service, as a server has it. */
export interface InstalledFollower {
  readonly unit: string;
  readonly isEnabled: boolean;
  readonly state: "running" | "failing" | "stopped";
  /** Whether the operator has written a unit with this name. Deploy then leaves it alone. */
  readonly isForeign: boolean;
}

/** Needs the functions of `ask` and `userPaths`. */
export const ASK_FOR_FOLLOWER = bash`
  if [ -e ${STANDBY_UNIT_PATH} ]; then
    say followerUnit read_file ${STANDBY_UNIT_PATH} ${FILE_BYTES_MAX}
    say followerEnabled systemctl is-enabled ${STANDBY_UNIT}
    say followerState systemctl show -p SubState ${STANDBY_UNIT}
  fi`;

/** A running follower keeps the programs and the login with which it began. A stopped one stays stopped. */
export const RENEW_FOLLOWER = bash`
  if grep -qsF ${STANDBY_UNIT_MARK} ${STANDBY_UNIT_PATH}; then systemctl try-restart --no-block ${STANDBY_UNIT} || true; fi`;

export function installedFollowerOf(answers: Answers): InstalledFollower | undefined {
  const unit = answers.get("followerUnit")?.toString();
  if (unit === undefined) return undefined;
  return {
    unit,
    isEnabled: answers.has("followerEnabled"),
    state: stateIn(textOf(answers, "followerState")),
    isForeign: !unit.includes(STANDBY_UNIT_MARK),
  };
}

function stateIn(shown = ""): InstalledFollower["state"] {
  if (/auto-restart|failed/.test(shown)) return "failing";
  return shown === "SubState=running" ? "running" : "stopped";
}
