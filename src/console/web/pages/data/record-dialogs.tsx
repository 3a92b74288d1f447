import { useState, type ReactNode } from "react";
import { hexToBase64 } from "./payload.ts";
import type { Selection, Start } from "./record-lists.tsx";
import { Dialog, DownloadLink, Field, Input, Segmented, Select, TextArea } from "../../ui/index.ts";
import { call, FormDialog } from "./forms.tsx";
import { pairsOf } from "./parts.tsx";
import { useText } from "./texts.ts";

const DOWNLOAD_RECORDS_MAX = 1_000_000;

interface DialogProps {
  readonly selection: Selection;
  readonly onClose: () => void;
}

export function ProduceRecord({
  selection,
  onWritten,
  onClose,
}: DialogProps & { readonly onWritten: (sent: { partition: number; offset: number }) => void }): ReactNode {
  const t = useText();
  const [formats, setFormats] = useState({ key: "text", value: "text" });
  const produce = async (field: (name: string) => string): Promise<void> => {
    const data = (part: "key" | "value"): string | { base64: string } | null => {
      const text = field(part);
      if (formats[part] === "null" || (part === "key" && formats.key === "text" && text === "")) return null;
      if (formats[part] === "text") return text;
      const base64 = hexToBase64(text);
      if (base64 === undefined) throw new Error(t.records.badHex);
      return { base64 };
    };
    onWritten(
      await call("POST /topics/:topic/records", {
        topic: selection.topic,
        ...(field("partition") !== "" && { partition: Number(field("partition")) }),
        key: data("key"),
        value: data("value"),
        headers: pairsOf(field("headers"), t).map(([name, value]) => ({ name, value })),
      }),
    );
  };
  return (
    <FormDialog wide title={t.records.produceTitle} action={t.records.produce} onSubmit={produce} onClose={onClose}>
      {(["key", "value"] as const).map((part) => (
        <div key={part} className="data-editor">
          <Field label={t.records[part]}>
            <TextArea
              name={part}
              rows={part === "key" ? 1 : 7}
              disabled={formats[part] === "null"}
              placeholder={part === "key" && formats.key === "text" ? "null" : ""}
            />
          </Field>
          <Segmented
            label={t.records.encoding(t.records[part])}
            value={formats[part]}
            onChange={(format) => setFormats({ ...formats, [part]: format })}
            options={[
              { value: "text", label: t.records.text },
              { value: "hex", label: "Hex" },
              { value: "null", label: "null" },
            ]}
          />
        </div>
      ))}
      <div className="data-fields">
        <Field label={t.records.headers} hint={t.records.headersHint}>
          <TextArea name="headers" rows={2} />
        </Field>
        <Field label={t.common.partition}>
          <Input
            name="partition"
            type="number"
            min={0}
            defaultValue={selection.partition}
            placeholder={t.records.byKey}
          />
        </Field>
      </div>
    </FormDialog>
  );
}

export function DownloadRecords({ selection, start, onClose }: DialogProps & { readonly start: Start }): ReactNode {
  const t = useText();
  const [format, setFormat] = useState<"jsonl" | "csv">("jsonl");
  const [limit, setLimit] = useState("10000");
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
        input={{ ...selection, ...start, format, limit: count }}
      >
        {t.records.download}
      </DownloadLink>
    </Dialog>
  );
}
