import type { ReactNode } from "react";
import type { InputOf } from "../../ui/client.ts";
import { Notice, useApi, useFormat } from "../../ui/index.ts";
import { useText } from "./texts.ts";

const GROUPS_MAX = 10;

/** Says what a change of a topic would delete, if anything. */
export function Harm(change: InputOf<"GET /topics/:topic/harm">): ReactNode {
  const t = useText();
  const format = useFormat();
  const { data: harm, isError } = useApi("GET /topics/:topic/harm", change);
  const isUnknown = isError || (harm !== undefined && harm.unknown.length > 0);
  if (harm === undefined || harm.records === 0) return isUnknown && <Notice tone="warn">{t.topics.harmUnknown}</Notice>;
  const { records, bytes, isCompaction, unread } = harm;
  const groups = unread.slice(0, GROUPS_MAX).map((one) => `${one.group} (${format.number(one.records)})`);
  const sentences = [
    (isCompaction ? t.topics.harmCompacts : t.topics.harmDeletes)(format.number(records)),
    bytes !== null && t.topics.harmSize(format.bytes(bytes)),
    groups.length > 0 && t.topics.harmUnread(groups.join(", ") + (unread.length > GROUPS_MAX ? ", …" : "")),
    isUnknown && t.topics.harmUnknown,
  ];
  return <Notice tone="warn">{sentences.filter(Boolean).join(" ")}</Notice>;
}
