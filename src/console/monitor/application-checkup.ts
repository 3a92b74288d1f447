import type { Admin } from "../../admin/admin.ts";
import type { ApplicationFinding } from "../../admin/applications/finding.ts";
import { undecidedGroups } from "../../admin/applications/group-findings.ts";
import { applicationFindings, surveyApplications, type ApplicationFacts } from "../../admin/applications/survey.ts";
import { sumOf } from "../../lib/collections/lists.ts";

export interface ApplicationsResult {
  readonly atMs: number;
  readonly findings: readonly ApplicationFinding[];
  /** What the findings do not cover. */
  readonly unchecked: {
    /** Apache's brokers. */
    readonly brokersWithoutHistory: readonly number[];
    readonly groups: number;
    readonly topics: number;
    /** Their coordinators cannot tell yet whether they are stuck. */
    readonly undecidedGroups: readonly string[];
    /** Whether a broker did not respond in time, so that more may be missing. */
    readonly lacksResponses: boolean;
  };
}

const TIMEOUT_MS = 10_000;
/** A result is reused, and for longer with each group and partition, so that a large cluster is surveyed less often. */
const REUSE_MS = { min: 4000, perItem: 5, max: 60_000 };

/** The doctor's findings about applications. It surveys only when asked, and once for all who ask. */
export class ApplicationCheckup {
  readonly #admin: Admin;
  #last: { readonly untilMs: number; readonly result: ApplicationsResult } | undefined;
  #running: Promise<ApplicationsResult> | undefined;

  /** The results hold what this client's user may describe, so they must not be shown to another user. */
  constructor(admin: Admin) {
    this.#admin = admin;
  }

  async result(): Promise<ApplicationsResult> {
    const last = this.#last;
    if (last !== undefined && this.#admin.client.host.clock.monotonicMs() < last.untilMs) return last.result;
    this.#running ??= this.#examine().finally(() => (this.#running = undefined));
    return await this.#running;
  }

  async #examine(): Promise<ApplicationsResult> {
    const { clock } = this.#admin.client.host;
    const facts = await surveyApplications(this.#admin, TIMEOUT_MS);
    const result = { atMs: clock.wallMs(), findings: applicationFindings(facts), unchecked: uncheckedIn(facts) };
    const items = facts.groupCount + sumOf(facts.topics?.writes ?? [], ({ partitions }) => partitions.length);
    const reuseMs = Math.min(REUSE_MS.max, REUSE_MS.min + REUSE_MS.perItem * items);
    this.#last = { untilMs: clock.monotonicMs() + reuseMs, result };
    return result;
  }
}

function uncheckedIn({ topics, groups, groupCount, hasAllGroups }: ApplicationFacts): ApplicationsResult["unchecked"] {
  return {
    brokersWithoutHistory: topics?.brokersWithoutHistory ?? [],
    groups: groupCount - groups.filter(({ history }) => history !== "unavailable").length,
    topics: topics?.omittedTopics ?? 0,
    undecidedGroups: undecidedGroups(groups),
    lacksResponses: !hasAllGroups || topics === undefined || topics.silentBrokers.length > 0,
  };
}
