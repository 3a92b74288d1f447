import type { ReactNode } from "react";
import { isOwnTopic, usersTopicsFirst } from "../../../../admin/own-topics.ts";
import type { RecordPlace } from "../../../../admin/records-at.ts";
import { Checkbox, classes, links } from "../../ui/index.ts";
import type { Text } from "./texts.ts";

export function recordsPath(
  topic: string,
  at?: { readonly partition: number; readonly offset?: number | string },
): string {
  const start = at?.offset === undefined ? {} : { from: "offset", at: at.offset };
  return links.records(topic, { partition: at?.partition, ...start });
}

/** Opens the record's details. */
export function recordPath({ topic, partition, offset }: RecordPlace): string {
  return links.records(topic, { partition, from: "offset", at: offset, record: `${partition}-${offset}` });
}

export function includes(text: string, search: string): boolean {
  return text.toLowerCase().includes(search.trim().toLowerCase());
}

/** Parses lines of `name=value`. */
export function pairsOf(text: string, t: Text): [string, string][] {
  return text.split(/\r?\n/).flatMap((line, index): [string, string][] => {
    if (line.trim() === "") return [];
    const at = line.indexOf("=");
    if (at < 1) throw new Error(t.records.badPair(index + 1));
    return [[line.slice(0, at).trim(), line.slice(at + 1)]];
  });
}

interface InputProps {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
}

/** Its value is "1" or "", as in a link. */
export function Check({ label, value, onChange }: InputProps): ReactNode {
  return <Checkbox label={label} value={value !== ""} onChange={(on) => onChange(on ? "1" : "")} />;
}

/** A figure that loads after its row: undefined while it loads, and null if it cannot be known. */
export function Pending({
  value,
  format,
}: {
  readonly value: number | null | undefined;
  readonly format: (value: number) => string;
}): ReactNode {
  if (value === undefined || value === null) return <span className="muted">{value === null ? "–" : "…"}</span>;
  return format(value);
}

/** A figure beside a bar that is filled to `fraction`. Only a finding gives it a colour of alarm. */
export function Meter({
  fraction,
  isAlarming = false,
  children,
}: {
  readonly fraction: number;
  readonly isAlarming?: boolean | undefined;
  readonly children: ReactNode;
}): ReactNode {
  return (
    <span className={classes("data-meter", isAlarming ? "tone-bad" : "tone-info")}>
      <span>{children}</span>
      <i aria-hidden="true">{fraction > 0 && <i style={{ width: `${100 * Math.min(1, fraction)}%` }} />}</i>
    </span>
  );
}

export function largest(values: readonly (number | null | undefined)[]): number {
  return values.reduce<number>((max, value) => Math.max(max, value ?? 0), 1);
}

/** The brokers do not mark the schema registry's topic, but it needs the same care as theirs. */
export function isInternal({ name, internal }: { readonly name: string; readonly internal: boolean }): boolean {
  return internal || isOwnTopic(name);
}

/** Sorts a column by name, with users' topics first. */
export function topicSortKey(name: string): string {
  return `${isOwnTopic(name) ? "b" : "a"} ${name}`;
}

export function topicList(topics: readonly { readonly topic: string }[]): string {
  return usersTopicsFirst(topics)
    .map(({ topic }) => topic)
    .join(", ");
}
