import { maxOf, minOf, sumOf } from "../../lib/collections/lists.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { clientText } from "../client-text.ts";
import type { ApplicationFinding } from "./finding.ts";
import { ago, RECENT_MS } from "./refusal-findings.ts";
import type { FailedLogins } from "./refusals.ts";

/** More than a mistyped password, with which a command tries each broker at once. */
const LASTING = { countMin: 3, spanMsMin: 10_000 };

const FIX_FOR_USER =
  "Give these clients the present password and a mechanism that the user has, or restore the former password with " +
  '"odradek users set-password". If the user was deleted, give them another. If you do not know the addresses, ' +
  "somebody may be guessing the password.";
const FIX_WITHOUT_USER =
  "Check these clients' user name, security.protocol, mechanism, certificates and tokens. If you do not know the " +
  "addresses, limit who can reach the brokers' ports.";

/** One finding for each user whose logins keep failing, and one for all addresses that fail without a known user. */
export function loginFindings(failures: readonly FailedLogins[]): ApplicationFinding[] {
  const recent = failures.filter(({ lastAgeMs }) => lastAgeMs <= RECENT_MS).toSorted((a, b) => b.count - a.count);
  const [named, nameless] = [recent.filter(hasUser), recent.filter((failure) => !hasUser(failure))];
  const lasting = (some: readonly FailedLogins[], key: "principal" | "clientHost"): FailedLogins[][] =>
    [...Map.groupBy(some, (failure) => failure[key]).values()].filter(keepsFailing);
  // All strangers share one finding. It comes first, so that a limit on the findings cannot hide it.
  return [lasting(nameless, "clientHost").flat(), ...lasting(named, "principal")].flatMap(findingOf);
}

function hasUser({ principal }: FailedLogins): boolean {
  return principal !== "";
}

function totalOf(alike: readonly FailedLogins[]): Pick<FailedLogins, "count" | "firstAgeMs" | "lastAgeMs"> {
  return {
    count: sumOf(alike, ({ count }) => count),
    firstAgeMs: maxOf(alike.map(({ firstAgeMs }) => firstAgeMs)),
    lastAgeMs: minOf(alike.map(({ lastAgeMs }) => lastAgeMs)),
  };
}

function keepsFailing(alike: readonly FailedLogins[]): boolean {
  const { count, firstAgeMs, lastAgeMs } = totalOf(alike);
  return count >= LASTING.countMin && firstAgeMs - lastAgeMs >= LASTING.spanMsMin;
}

/** Takes the most frequent first. */
function findingOf(alike: readonly FailedLogins[]): ApplicationFinding[] {
  const [first] = alike;
  if (first === undefined) return [];
  const { count, firstAgeMs, lastAgeMs } = totalOf(alike);
  const subject = hasUser(first) ? `as ${first.principal}` : "without a known user";
  const reasons = someOf([...new Set(alike.map(({ detail }) => detail))]);
  const message =
    `Logins ${subject} keep failing: ${reasons}. This has affected ${counted(count, "login")} of ` +
    `${someOf([...new Set(alike.map(clientText))])}, first ${ago(firstAgeMs)} and last ${ago(lastAgeMs)}.`;
  const fix = hasUser(first) ? FIX_FOR_USER : FIX_WITHOUT_USER;
  return [{ severity: "warning", code: "logins-failing", message, fix, commands: [] }];
}
