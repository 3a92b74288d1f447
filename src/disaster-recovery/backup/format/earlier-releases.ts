import { UNREAD_KINDS, type Manifest, type ReadTimes, type Unread } from "./manifest.ts";

/**
 * The only reader of a backup's sentences. Earlier releases stored these facts in no other form. The beginnings below are
 * those of 0.5.0 to 0.10.0, and must not follow a change of today's messages.
 */

const FAILURES = {
  acls: "The ACLs were not copied",
  users: "The users were not copied",
  passwords: "The passwords of these users were not copied",
  quotas: "The quotas were not copied",
  groupConfigs: "The group configs were not copied",
} as const;

function failureIn(lines: readonly string[], kind: keyof typeof FAILURES): string | undefined {
  return lines.find((line) => line.startsWith(FAILURES[kind]));
}

/** For a report or a version that 0.10.0 or earlier has written. */
export function inferUnread(problems: readonly string[]): Unread {
  const unread: Unread = {};
  for (const kind of UNREAD_KINDS) {
    const failure = failureIn(problems, kind);
    if (failure !== undefined) unread[kind] = failure;
  }
  return unread;
}

/** Up to 0.6.0, a run recorded only its failures, and a cluster without an authorizer looked like one without ACLs. */
export function inferReadTimes({ startedMs, problems, reports = [], acls, users }: Manifest): ReadTimes {
  const lines = [...problems, ...reports.flatMap(({ warnings }) => warnings)];
  const wasRead = (kind: keyof typeof FAILURES): boolean => failureIn(lines, kind) === undefined;
  const times: ReadTimes = {};
  if (wasRead("acls") && acls.length > 0) times.acls = startedMs;
  if (wasRead("users")) times.users = startedMs;
  const hasPasswords = users.every(({ copied }) => copied) && wasRead("passwords");
  if (wasRead("users") && hasPasswords) times.passwords = startedMs;
  if (wasRead("quotas")) times.quotas = startedMs;
  return times;
}
