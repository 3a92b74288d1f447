import { useState, type ReactNode } from "react";
import { useColumns } from "./column-choice.tsx";
import type { Selection, Start } from "./record-lists.tsx";
import { Dialog, DownloadLink, Field, Input, Select } from "../../ui/index.ts";
import { useText } from "./texts.ts";

const DOWNLOAD_RECORDS_MAX = 1_000_000;

interface DialogProps {
  readonly selection: Selection;
  readonly start: Start;
  readonly onClose: () => void;
}

export function DownloadRecords({ selection, start, onClose }: DialogProps): ReactNode {
  const t = useText();
  const [format, setFormat] = useState<"jsonl" | "csv">("jsonl");
  const [limit, setLimit] = useState("10000");
  const columns = useColumns();
  const count = Math.min(DOWNLOAD_RECORDS_MAX, Math.max(1, Math.floor(Number(limit))));
  return (
    <Dialog title={t.records.download} onClose={onClose}>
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
          max={DOWNLOAD_RECORDS_MAX}
          value={limit}
          onChange={(event) => setLimit(event.target.value)}
        />
      </Field>
      <DownloadLink
        className="button button-primary"
        route="GET /topics/:topic/records/download"
        input={{
          ...selection,
          ...start,
          format,
          limit: count,
          ...(format === "csv" && { columns }),
        }}
      >
        {t.records.download}
      </DownloadLink>
    </Dialog>
  );
}
