import type { MemberFacts, UncheckedMember } from "./facts.ts";
import { memberText } from "./wording.ts";

interface Viewpoint {
  /** The addresses come from the brokers' configs, so they need not be meant for this machine. */
  readonly isDiscovered: boolean;
  /** The brokers reach the members on their own machines' loopback addresses. */
  readonly isBehindLoopback: boolean;
  /** The brokers connect to the members with TLS, and the survey has no settings for that. */
  readonly lacksTls: boolean;
}

const NO_PATH = new Set(["ETIMEDOUT", "EHOSTUNREACH", "ENETUNREACH", "ENOTFOUND", "EAI_AGAIN"]);
const TLS_ADVICE = "add zookeeper.ssl.* settings to the profile or --command-config, or run this on a server";

/** The members whose silence says nothing about their health, because a client is not meant to reach them. */
export function uncheckedAmong(members: readonly MemberFacts[], from: Viewpoint): UncheckedMember[] {
  const hasNoPath = ({ state }: MemberFacts): boolean =>
    state.kind === "unreachable" && (NO_PATH.has(state.code) || from.isBehindLoopback);
  // If one member can be reached, the others ought to be too.
  const isOtherNetwork = from.isDiscovered && members.every(hasNoPath);
  const reasonOf = ({ state }: MemberFacts): string | undefined => {
    if (from.lacksTls && state.kind === "silent") return `it requires TLS: ${TLS_ADVICE}`;
    if (state.kind === "unreachable" && state.code === "ERR_TLS_CERTIFICATE_REQUIRED" && from.isDiscovered)
      return `${memberText(state)}: ${TLS_ADVICE}`;
    return isOtherNetwork
      ? `it cannot be reached from this machine (${memberText(state)}): run this on a server`
      : undefined;
  };
  return members.flatMap((member) => {
    const reason = reasonOf(member);
    return reason === undefined ? [] : { id: member.id, address: member.address, reason };
  });
}
