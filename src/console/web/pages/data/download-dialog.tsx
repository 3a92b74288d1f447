import { useState, type ReactNode } from "react";
import { useColumns } from "./column-choice.tsx";
import type { Selection, Start } from "./record-lists.tsx";
import { Dialog, Field, Input, saveFile, Select, toast, useFormat } from "../../ui/index.ts";
import { omissionTexts } from "./omissions.tsx";
import { useText } from "./texts.ts";

interface DialogProps {
  readonly selection: Selection;
  readonly start: Start;
  readonly onClose: () => void;
}

export function DownloadRecords({ selection, start, onClose }: DialogProps): ReactNode {
  const [t, { number }] = [useText(), useFormat()];
  const [format, setFormat] = useState<"jsonl" | "csv">("jsonl");
  const [limit, setLimit] = useState("");
  const columns = useColumns();
  const run = async (): Promise<void> => {
    const { records, isCut, ...omissions } = await saveFile("GET /topics/:topic/records/download", {
      ...selection,
      ...start,
      format,
      allowPartial: true,
      ...(limit !== "" && { limit: Number(limit) }),
      ...(format === "csv" && { columns, timeZone: Intl.DateTimeFormat().resolvedOptions().timeZone }),
    });
    const gaps = [...(isCut ? [t.records.downloadCut] : []), ...omissionTexts(omissions, t)];
    const message = [t.records.downloaded(number(records)), ...gaps].join(" ");
    toast(gaps.length === 0 ? message : new Error(message));
  };
  return (
    <Dialog title={t.records.download} submit={{ label: t.records.download, run, changes: false }} onClose={onClose}>
      <p>{t.records.downloadHint}</p>
      <Field label={t.records.format}>
        <Select value={format} onChange={(event) => setFormat(event.target.value === "csv" ? "csv" : "jsonl")}>
          <option value="jsonl">{t.records.jsonl}</option>
          <option value="csv">{t.records.csv}</option>
        </Select>
      </Field>
      <Field label={t.records.atMost}>
        <Input
          type="number"
          min={1}
          placeholder={t.topics.allRecords}
          value={limit}
          onChange={(event) => setLimit(event.target.value)}
        />
      </Field>
    </Dialog>
  );
}
