import { rateKey, replicasKey, SIDES } from "../../admin/rebalance/throttle.ts";
import { fieldsOf, isObject } from "../../host/log-text.ts";
import { matchesPattern } from "../../kafka/protocol/acls.ts";
import { sanitizeName } from "../../kafka/znodes/names.ts";
import { minOf } from "../../lib/collections/lists.ts";
import { timeText } from "../../lib/text/wording.ts";
import type { CommandIo } from "../io/command-io.ts";

/** Which lines `odradek logs --changes` shows, and what it says about those that it cannot show. */

export interface ChangeFilter {
  readonly topic?: string | undefined;
  /** A name, or a principal. */
  readonly user?: string | undefined;
}

/** From when on a node's log has all its changes, or why it has none. */
export type LogReach = { readonly node: string } & ({ readonly sinceMs: number } | { readonly problem: string });

const THROTTLE_KEYS: ReadonlySet<string> = new Set(SIDES.flatMap((side) => [rateKey(side), replicasKey(side)]));
/** The nodes of a new cluster do not start at the same moment. */
const START_SPREAD_MS = 10_000;

/** Takes a line of the component `changes`, as a broker wrote it. */
export function showsChange(line: string, { topic, user }: ChangeFilter): boolean {
  const fields = fieldsOf(line);
  const keys = isObject(fields["after"]) ? Object.keys(fields["after"]) : [];
  if (keys.length > 0 && keys.every((key) => THROTTLE_KEYS.has(key))) return false;
  const acl = isObject(fields["acl"]) ? fields["acl"] : {};
  if (topic !== undefined && fields["topic"] !== topic && !coversTopic(acl, topic)) return false;
  if (user === undefined) return true;
  const name = user.replace(/^User:/, "");
  const [entity] = typeof fields["user"] === "string" ? fields["user"].split("/clients/") : [];
  return [fields["principal"], acl["principal"]].includes(`User:${name}`) || entity === sanitizeName(name);
}

function coversTopic({ resourceType, name, patternType }: Readonly<Record<string, unknown>>, topic: string): boolean {
  if (resourceType !== "Topic" || typeof name !== "string") return false;
  return matchesPattern(
    { resourceType, name: topic, patternType: "Match" },
    { resourceType, name, patternType: patternType === "Prefixed" ? "Prefixed" : "Literal" },
  );
}

/** Says how far the logs go back, and which fall short. Returns false if one is missing. */
export function reportReach(reaches: readonly LogReach[], { err }: Pick<CommandIo, "err">): boolean {
  const earliestMs = minOf(reaches.flatMap((reach) => ("sinceMs" in reach ? [reach.sinceMs] : [])));
  if (earliestMs < Infinity) err(`the logs go back to ${timeText(earliestMs)}`);
  for (const reach of reaches) {
    if ("problem" in reach) err(`${reach.node}: its changes are missing: ${reach.problem}`);
    else if (reach.sinceMs > earliestMs + START_SPREAD_MS)
      err(`${reach.node}: its changes before ${timeText(reach.sinceMs)} are not shown, because its log begins there`);
  }
  return reaches.every((reach) => "sinceMs" in reach);
}
