import { CLOSING_CONFIG, CLOSING_CONFIGS, isClosingLimit, STANDBY_CONFIG } from "./standby.ts";

/** Who keeps producers out of a topic, as its configs say. The values must never change. */

type Configs = Readonly<Record<string, string>>;

/** A broker's repair has given up records of the topic. */
const LOST_RECORDS = "lost-records";
const STOP_REASONS = ["diverged", "vanished", "keeps-less", LOST_RECORDS] as const;
export type StopReason = (typeof STOP_REASONS)[number];

type ClosedByRestore = { readonly hasLostRecords?: boolean } &
  /** A restore writes the original offsets. `id` is its mark `unfinished`, and `variant` a hash of its selection. */
  (
    | { readonly kind: "restore"; readonly id: string; readonly variant: string }
    /** A restore saves the topic, and will then delete it. `owner` is the run's ID, which 0.12.0 did not store. */
    | { readonly kind: "replacement"; readonly owner?: string }
    /** The topic only reserves another's name, and holds the replacement's decisions. */
    | { readonly kind: "reservation"; readonly note: string }
  );

/** In `odradek.standby`, which makes a topic read-only. */
export type ClosingMark =
  /** The topic follows this copy of a standby's backup. */
  | { readonly kind: "standby"; readonly backupId: string; readonly copy: number }
  /** It has stopped following. */
  | { readonly kind: "stopped"; readonly reason: StopReason }
  | ClosedByRestore
  /** Set by hand, or by a later release. */
  | { readonly kind: "other"; readonly value: string };

/** A planned take-over closes its source by a limit for batches, because that may run Apache's brokers. */
export type ClosedBy = ClosingMark | { readonly kind: "take-over" };

export function encodeClosed(closed: ClosingMark): string {
  const suffix = isByRestore(closed) && closed.hasLostRecords === true ? `-${LOST_RECORDS}` : "";
  switch (closed.kind) {
    case "standby":
      return `${closed.backupId}-${closed.copy}`;
    case "stopped":
      return closed.reason;
    case "restore":
      return `restore-${closed.id}-${closed.variant}${suffix}`;
    case "replacement":
      return `restore-replaced${closed.owner === undefined ? "" : `:${closed.owner}`}${suffix}`;
    case "reservation":
      return `restore-reserved:${closed.note}${suffix}`;
    case "other":
      return closed.value;
  }
}

/** Undefined if the value closes nothing. */
export function decodeClosed(value = ""): ClosingMark | undefined {
  if (value === "") return undefined;
  const reason = STOP_REASONS.find((known) => known === value);
  if (reason !== undefined) return { kind: "stopped", reason };
  const [, rest, suffix] = /^restore-(.*?)(-lost-records)?$/s.exec(value) ?? [];
  const byRestore = rest === undefined ? undefined : decodeRestore(rest);
  if (byRestore !== undefined) return suffix === undefined ? byRestore : { ...byRestore, hasLostRecords: true };
  const [, backupId, copy] = /^(\w+)-(\d+)$/.exec(value) ?? [];
  return backupId === undefined ? { kind: "other", value } : { kind: "standby", backupId, copy: Number(copy) };
}

function decodeRestore(text: string): ClosedByRestore | undefined {
  if (text === "replaced") return { kind: "replacement" };
  const [, owner] = /^replaced:(\w+)$/.exec(text) ?? [];
  if (owner !== undefined) return { kind: "replacement", owner };
  const [, note] = /^reserved:(.*)$/s.exec(text) ?? [];
  if (note !== undefined) return { kind: "reservation", note };
  const [, id, variant = ""] = /^(\d+)-(\w+)$/.exec(text) ?? [];
  return id === undefined ? undefined : { kind: "restore", id, variant };
}

/** A standby's topic may have a take-over's limit too, and then counts as the standby's. */
export function closedByOf(configs: Configs): ClosedBy | undefined {
  return decodeClosed(configs[STANDBY_CONFIG]) ?? (isClosedByTakeOver(configs) ? { kind: "take-over" } : undefined);
}

export function isClosedByTakeOver(configs: Configs): boolean {
  return isClosingLimit(Number(configs[CLOSING_CONFIG]));
}

/** Whether this config of a topic is a take-over's, and hides the topic's own value. */
export function isSetByTakeOver(configs: Configs, key: string): boolean {
  if (!isClosedByTakeOver(configs) || !Object.hasOwn(CLOSING_CONFIGS, key)) return false;
  return key === CLOSING_CONFIG || configs[key] === CLOSING_CONFIGS[key];
}

export function isByRestore(closed: ClosedBy | undefined): closed is ClosedByRestore {
  return closed?.kind === "restore" || closed?.kind === "replacement" || closed?.kind === "reservation";
}

/** Whether the topic follows a copy of this backup, or has stopped following. */
export function mayBeMarkOf(backupId: string, { configs }: { readonly configs: Configs }): boolean {
  const closed = closedByOf(configs);
  return closed?.kind === "stopped" || (closed?.kind === "standby" && closed.backupId === backupId);
}

export function followingMark(backup: { readonly id: string }, copy: { readonly number: number }): string {
  return encodeClosed({ kind: "standby", backupId: backup.id, copy: copy.number });
}

/** After a repair has given up records. A restore's topic must not pass for a standby's, which a take-over would open. */
export function withLostRecords(closed: ClosingMark): ClosingMark {
  return isByRestore(closed) ? { ...closed, hasLostRecords: true } : { kind: "stopped", reason: LOST_RECORDS };
}
