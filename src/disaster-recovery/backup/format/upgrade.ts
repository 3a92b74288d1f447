import * as z from "zod/mini";

/**
 * Turns the files of format versions 1 to 4, which releases up to 0.11.0 wrote, into version 5. No other code knows those
 * shapes. The schemas here name only what changes; the caller validates the result. A field may be missing from a file of any
 * of those versions, because a run of an older release dropped the fields that it did not know.
 */

const lines = z.array(z.string());
const unread = z.optional(z.record(z.string(), z.string()));
const groupConfigs = z.optional(z.array(z.unknown()));

const oldPartition = z.looseObject({
  next: z.number(),
  hasTransactions: z.optional(z.boolean()),
  snapshots: z.optional(z.array(z.looseObject({}))),
});

const oldManifest = z.looseObject({
  startedMs: z.number(),
  problems: lines,
  reports: z.optional(z.array(z.looseObject({ problems: lines, warnings: lines, unread }))),
  versions: z.optional(z.array(z.number())),
  topics: z.array(z.looseObject({ partitions: z.array(oldPartition) })),
  users: z.array(z.looseObject({ copied: z.boolean() })),
  acls: z.array(z.unknown()),
  groupConfigs,
});

const oldVersion = z.looseObject({ problems: lines, unread, groupConfigs });

type OldManifest = z.infer<typeof oldManifest>;

/** How the problems of 0.5.0 to 0.10.0 begin, which stored these facts in no other form. Today's messages may differ. */
const FAILURES = {
  acls: "The ACLs were not copied",
  users: "The users were not copied",
  passwords: "The passwords of these users were not copied",
  quotas: "The quotas were not copied",
  groupConfigs: "The group configs were not copied",
} as const;

/** `listVersionFiles` returns the names in the backup's directory of earlier metadata. Throws Zod's error. */
export async function upgradeManifest(content: unknown, listVersionFiles: () => Promise<string[]>): Promise<unknown> {
  const old = oldManifest.parse(content);
  const { problems: _, ...kept } = old;
  return {
    ...kept,
    ...(old.versions === undefined && inferVersions(old, await listVersionFiles())),
    reports: upgradeReports(old),
    readMs: old["readMs"] ?? inferReadTimes(old),
    topics: old.topics.map((topic) => ({ ...topic, partitions: topic.partitions.map(upgradePartition) })),
    groupConfigs: old.groupConfigs ?? [],
  };
}

/** For the file of an earlier version of the metadata. Throws Zod's error. */
export function upgradeMetadataVersion(content: unknown): unknown {
  const old = oldVersion.parse(content);
  return { ...old, unread: old.unread ?? inferUnread(old.problems), groupConfigs: old.groupConfigs ?? [] };
}

/** A run of 0.6.0 or earlier overwrote the newest version and dropped the list, but left the files. */
function inferVersions({ startedMs }: OldManifest, names: readonly string[]): object {
  const times = names.filter((name) => /^\d+\.json$/.test(name)).map((name) => Number.parseInt(name, 10));
  const earlier = times.filter((ms) => ms < startedMs).toSorted((a, b) => a - b);
  return { versions: [...earlier, startedMs], overwrittenMs: startedMs };
}

/** The top-level `problems` repeated those of the reports. Before 0.6.0 there were no reports, and a standby's cut had more. */
function upgradeReports({ reports = [], problems }: OldManifest): object[] {
  const reported = new Set(reports.flatMap((report) => report.problems));
  const others = problems.filter((problem) => !reported.has(problem));
  const all = others.length === 0 ? reports : [...reports, { topics: null, problems: others, warnings: [] }];
  return all.map((report) => ({ unread: inferUnread(report.problems), ...report }));
}

function upgradePartition(partition: z.infer<typeof oldPartition>): object {
  const { next, hasTransactions, snapshots } = partition;
  return {
    // Up to 0.10.0, nothing says where the last transactional record is.
    ...(hasTransactions === true && { transactionsEnd: next }),
    ...partition,
    // 0.8.0 took snapshots without proof.
    ...(snapshots !== undefined && { snapshots: snapshots.map((snapshot) => ({ proven: false, ...snapshot })) }),
  };
}

function failureIn(problems: readonly string[], kind: keyof typeof FAILURES): string | undefined {
  // oxlint-disable-next-line odradek/no-message-matching -- Earlier releases wrote the text.
  return problems.find((line) => line.startsWith(FAILURES[kind]));
}

function inferUnread(problems: readonly string[]): Record<string, string> {
  const found: Record<string, string> = {};
  for (const kind of ["acls", "users", "quotas", "groupConfigs"] as const) {
    const failure = failureIn(problems, kind);
    if (failure !== undefined) found[kind] = failure;
  }
  return found;
}

/** Up to 0.6.0, a run recorded only its failures, and a cluster without an authorizer looked like one without ACLs. */
function inferReadTimes({ startedMs, problems, reports = [], acls, users }: OldManifest): object {
  const said = [...problems, ...reports.flatMap(({ warnings }) => warnings)];
  const wasRead = (kind: keyof typeof FAILURES): boolean => failureIn(said, kind) === undefined;
  const hasPasswords = users.every(({ copied }) => copied) && wasRead("passwords");
  return {
    ...(wasRead("acls") && acls.length > 0 && { acls: startedMs }),
    ...(wasRead("users") && { users: startedMs }),
    ...(wasRead("users") && hasPasswords && { passwords: startedMs }),
    ...(wasRead("quotas") && { quotas: startedMs }),
  };
}
