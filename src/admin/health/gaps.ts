import { errorCode, toError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";

const PART_NAMES = {
  topics: "the list of partitions",
  "topic-configs": "the topics' configs",
  leaders: "the partitions' offsets",
  "group-offsets": "the records of __consumer_offsets",
  "broker-configs": "the configs",
  "log-dirs": "the free disk space",
  kraft: "the kind of controller",
  znodes: "the brokers' health reports and the backups' age in ZooKeeper",
  "server-files": "some files on the servers",
} as const;

export type SurveyPart = keyof typeof PART_NAMES;

/** What a survey failed to read from a server that responds. The facts then lack it, which does not mean that it is in order. */
export interface SurveyGap {
  readonly part: SurveyPart;
  readonly broker?: number | undefined;
  readonly reason: string;
  /** This user may not read it, so another attempt would not help. */
  readonly isRefused: boolean;
}

export type GapSubject = Pick<SurveyGap, "part" | "broker">;

export function gapOf(subject: GapSubject, error: unknown): SurveyGap {
  const isRefused = errorCode(error)?.endsWith("_AUTHORIZATION_FAILED") === true;
  return { ...subject, reason: toError(error).message, isRefused };
}

/** `status` gives this as JSON. */
export interface UncheckedPart {
  readonly part: SurveyPart;
  readonly reason: string;
}

/** One for each part, with the first of its reasons. */
export function uncheckedOf(gaps: readonly SurveyGap[]): UncheckedPart[] {
  return [...new Set(gaps.map(({ part }) => part))].map((part) => {
    const ofPart = gaps.filter((gap) => gap.part === part);
    const ids = ofPart.flatMap(({ broker }) => broker ?? []).toSorted((a, b) => a - b);
    const whose = ids.length === 0 ? "" : ` of ${ids.length === 1 ? "broker" : "brokers"} ${someOf(ids.map(String))}`;
    return { part, reason: `${PART_NAMES[part]}${whose} could not be read (${ofPart[0]?.reason})` };
  });
}

/** Leaves out what this user may not read. */
export function unfinishedOf(gaps: readonly SurveyGap[]): UncheckedPart[] {
  return uncheckedOf(gaps.filter(({ isRefused }) => !isRefused));
}
