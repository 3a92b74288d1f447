import type { Admin } from "../../admin/admin.ts";
import type { ApplicationFinding } from "../../admin/applications/finding.ts";
import { groupFindings } from "../../admin/applications/group-findings.ts";
import { surveyGroups } from "../../admin/applications/group-survey.ts";
import { surveyTopics } from "../../admin/applications/survey-topics.ts";
import { topicFindings } from "../../admin/applications/topic-findings.ts";
import { groupPage } from "../views/group-pages.ts";

export interface ApplicationsResult {
  readonly atMs: number;
  readonly findings: readonly ApplicationFinding[];
  /** What the findings do not cover. */
  readonly unchecked: {
    /** Apache's brokers, and ours up to release 0.10. */
    readonly brokersWithoutHistory: readonly number[];
    readonly silentBrokers: readonly number[];
    readonly groups: number;
    readonly topics: number;
  };
}

const GROUPS_MAX = 1000;
/** A result is reused for this many times as long as it took, so that a large cluster is surveyed less often. */
const REUSE_FACTOR = 20;
const REUSE_MS = { min: 4000, max: 60_000 };

/** The doctor's findings about applications. It surveys only when asked, and once for all who ask. */
export class ApplicationCheckup {
  readonly #admin: Admin;
  #last: { readonly untilMs: number; readonly result: ApplicationsResult } | undefined;
  #running: Promise<ApplicationsResult> | undefined;

  /** The results are those of this client's user. */
  constructor(admin: Admin) {
    this.#admin = admin;
  }

  async result(): Promise<ApplicationsResult> {
    const last = this.#last;
    if (last !== undefined && this.#admin.client.host.clock.monotonicMs() < last.untilMs) return last.result;
    this.#running ??= this.#renew().finally(() => (this.#running = undefined));
    return await this.#running;
  }

  async #renew(): Promise<ApplicationsResult> {
    const { clock } = this.#admin.client.host;
    const startMs = clock.monotonicMs();
    const result = await examine(this.#admin);
    const endMs = clock.monotonicMs();
    const reuseMs = Math.min(REUSE_MS.max, Math.max(REUSE_MS.min, REUSE_FACTOR * (endMs - startMs)));
    this.#last = { untilMs: endMs + reuseMs, result };
    return result;
  }
}

async function examine(admin: Admin): Promise<ApplicationsResult> {
  const topics = await surveyTopics(admin, await admin.cluster.topics({ internal: false }));
  const page = await groupPage(admin, { limit: GROUPS_MAX });
  const groups = await surveyGroups(
    admin,
    page.groups.filter(({ type }) => type !== "share").map(({ groupId }) => groupId),
  );
  const unanswered = groups.filter(({ history }) => history === "unavailable");
  return {
    atMs: admin.client.host.clock.wallMs(),
    findings: [...groups.flatMap(groupFindings), ...topicFindings(topics)],
    unchecked: {
      brokersWithoutHistory: topics.brokersWithoutHistory,
      silentBrokers: topics.silentBrokers,
      groups: unanswered.length + Math.max(0, page.counts.active - GROUPS_MAX),
      topics: topics.omittedTopics,
    },
  };
}
