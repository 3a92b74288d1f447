import { splitList } from "../../kafka/config/listeners.ts";
import type { Given, Roles } from "./given.ts";

/** In a member's dataDir: the ids of the voters at its last start. It is empty after a standalone start. */
export const VOTERS_FILE = "odradek-voters";

/** The voters at the member's last start. Undefined if its data does not tell, or if it has none. */
export function earlierVoters({ variables, member }: Given): number[] | undefined {
  const directory = member.get("dataDir") ?? "";
  const { machine } = variables;
  const path = `${directory}/${VOTERS_FILE}`;
  const stored = machine.exists(path) ? variables.read("the volume", path) : undefined;
  if (stored !== undefined) return splitList(stored.toString()).map(Number);
  const wasStandalone =
    machine.exists(`${directory}/version-2`) && !machine.exists(`${directory}/version-2/currentEpoch`);
  return wasStandalone ? [] : undefined;
}

/**
 * Returns the ids of the voters. Refuses a list whose new members are a majority: they elect a leader without data, and
 * this member would take over its empty state.
 */
export function checkGrowth(given: Given, { servers, memberId }: Roles): number[] {
  const { variables, member } = given;
  const voters = servers.filter(({ role }) => role === "participant").map(({ id }) => id);
  const directory = member.get("dataDir") ?? "";
  const earlier = earlierVoters(given);
  if (earlier === undefined) return voters;
  const added = voters.filter((id) => id !== memberId && !earlier.includes(id));
  if (added.length > voters.length / 2)
    variables.refuse(
      member.originOf(`server.${added[0]}`),
      `the new members ${added.join(", ")} are a majority, and would replace the data in ${directory} by their own. ` +
        "Nothing in it was changed. Remove their containers and volumes, then add one member at a time, and wait " +
        "until the cluster is healthy after each",
    );
  return voters;
}
