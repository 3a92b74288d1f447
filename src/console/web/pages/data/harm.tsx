import type { ReactNode } from "react";
import type { InputOf } from "../../ui/client.ts";
import { Loading, Notice, useApi, useFormat } from "../../ui/index.ts";
import { useText } from "./texts.ts";

const GROUPS_MAX = 10;

/** Says what a change of a topic would delete. Its form waits until that is known. */
export function Harm(change: InputOf<"GET /topics/:topic/harm">): ReactNode {
  const t = useText();
  const format = useFormat();
  const { data: harm, isError, isFetching } = useApi("GET /topics/:topic/harm", change);
  if (isFetching) return <Loading rows={1} label={t.topics.harmLoading} />;
  if (isError || harm === undefined) return <Notice tone="warn">{t.topics.harmUnknown}</Notice>;
  const { records, recordsLater, bytes, isCompaction, unread, unknown } = harm;
  if (records === 0 && recordsLater === 0 && unknown.length === 0) return <Notice>{t.topics.harmNone}</Notice>;
  const deletes = recordsLater === null ? t.topics.harmDeletesAtMost : t.topics.harmDeletes;
  const later = recordsLater ?? 0;
  const groups = unread.slice(0, GROUPS_MAX).map((one) => `${one.group} (${format.number(one.records)})`);
  const sentences = [
    records > 0 && (isCompaction ? t.topics.harmCompacts : deletes)(format.number(records)),
    records > 0 && bytes !== null && t.topics.harmSize(format.bytes(bytes)),
    records === 0 && later > 0 && t.topics.harmNone,
    later > 0 && t.topics.harmLater(format.number(later)),
    groups.length > 0 && t.topics.harmUnread(groups.join(", ") + (unread.length > GROUPS_MAX ? ", …" : "")),
    unknown.length > 0 && t.topics.harmUnknown,
  ];
  return <Notice tone="warn">{sentences.filter(Boolean).join(" ")}</Notice>;
}
