import type { HeardLine } from "./cluster-world.ts";

/** Log messages of branches in coordinators, which a set of seeds must reach between them. */
export const GROUP_MESSAGES = [
  "group rebalances",
  "group has a new generation",
  "group is empty",
  "member failed",
  "member left",
  "member fenced",
  "static member replaced",
  "pending sync overdue",
  "groups loaded",
  "load given up",
  "groups unloaded",
  "group record could not be stored",
  "commit failed",
  "offsets expired",
  "offsets of deleted partitions removed",
  "group deleted",
  "log cleaned",
  "cleaning aborted",
  "compaction completed at start",
] as const;

/** The messages, and the marks that depend on a message's fields. */
export const GROUP_MARKS = [
  ...GROUP_MESSAGES,
  "load with members",
  "unload with waiting members",
  "cleaning that shrank the log",
] as const;

export class GroupMarks {
  readonly #counts = new Map<string, number>(GROUP_MARKS.map((mark) => [mark, 0]));

  hear({ message, fields }: HeardLine): void {
    this.#count(message);
    if (message === "groups loaded" && Number(fields["members"]) > 0) this.#count("load with members");
    if (message === "log cleaned" && fields["shrunk"] === true) this.#count("cleaning that shrank the log");
    if (message === "groups unloaded" && Number(fields["waiting"]) > 0) this.#count("unload with waiting members");
  }

  /** The marks that were reached. */
  get seen(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#counts].filter(([, count]) => count > 0));
  }

  #count(mark: string): void {
    const count = this.#counts.get(mark);
    if (count !== undefined) this.#counts.set(mark, count + 1);
  }
}
