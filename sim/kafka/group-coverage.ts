import type { BrokerLogLine } from "./cluster-world.ts";

/** Log messages of coordinator branches that a set of seeds must cover. */
export const GROUP_MESSAGES = [
  "Rebalancing group",
  "Group started a new generation",
  "Group is empty",
  "Removed failed group member",
  "Member left group",
  "Fenced static member",
  "Replaced static member",
  "Removing group members that did not send SyncGroup in time",
  "Loaded groups",
  "Aborted loading groups",
  "Unloaded groups",
  "Failed to store group metadata",
  "Failed to commit offsets",
  "Removed expired offsets",
  "Removed offsets of deleted partitions",
  "Deleted group",
  "Compacted log",
  "Aborted log compaction",
  "Completing interrupted segment swap",
] as const;

/** The messages, and the coverage points that depend on a message's fields. */
export const GROUP_COVERAGE_POINTS = [
  ...GROUP_MESSAGES,
  "load with members",
  "unload with waiting members",
  "cleaning that shrank the log",
] as const;

export class GroupCoverage {
  readonly #counts = new Map<string, number>(GROUP_COVERAGE_POINTS.map((point) => [point, 0]));

  record({ message, fields }: BrokerLogLine): void {
    this.#count(message);
    if (message === "Loaded groups" && Number(fields["members"]) > 0) this.#count("load with members");
    if (message === "Compacted log" && fields["shrunk"] === true) this.#count("cleaning that shrank the log");
    if (message === "Unloaded groups" && Number(fields["waiting"]) > 0) this.#count("unload with waiting members");
  }

  /** The points that were reached, with their counts. */
  get seen(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#counts].filter(([, count]) => count > 0));
  }

  #count(point: string): void {
    const count = this.#counts.get(point);
    if (count !== undefined) this.#counts.set(point, count + 1);
  }
}
