import { useState, type ReactNode } from "react";
import type { SubjectVersion } from "../../../../schemas/client.ts";
import type { EnteredData, Part } from "../../../views/record-encoding.ts";
import {
  ApiError,
  Button,
  ErrorText,
  Field,
  Input,
  Notice,
  Segmented,
  TextArea,
  useApi,
  useSession,
} from "../../ui/index.ts";
import { FORMAT_NAMES, SchemaText } from "../schemas/schema-text.tsx";
import { call, FormDialog } from "./forms.tsx";
import { pairsOf } from "./parts.tsx";
import { hexToBase64 } from "./payload.ts";
import type { Selection } from "./record-lists.tsx";
import { useText } from "./texts.ts";

type Format = "schema" | "text" | "hex" | "null";
/** Null if there is no schema, and undefined while that is unknown. */
type PartSchema = SubjectVersion | null | undefined;

interface ProduceProps {
  readonly selection: Selection;
  readonly onWritten: (sent: { partition: number; offset: number }) => void;
  readonly onClose: () => void;
}

const isNullIfEmpty = (part: Part, format: Format): boolean => part === "key" && format !== "hex";

export function ProduceRecord({ selection: { topic, partition }, onWritten, onClose }: ProduceProps): ReactNode {
  const t = useText();
  const { hasRegistry } = useSession();
  const lookup = useApi("GET /topics/:topic/schemas", { topic }, { enabled: hasRegistry });
  const [chosen, setChosen] = useState<Partial<Record<Part, Format>>>({});
  const [problems, setProblems] = useState<Partial<Record<Part, string | undefined>>>({});
  // A cached result may be older than the topic's first schema.
  const schemas = lookup.isFetchedAfterMount && lookup.isSuccess ? lookup.data : undefined;
  const schemaOf = (part: Part): PartSchema => (hasRegistry ? schemas?.[part] : null);
  const formatOf = (part: Part): Format => chosen[part] ?? (schemaOf(part) === null ? "text" : "schema");

  const dataOf = (part: Part, field: (name: string) => string): EnteredData => {
    const [text, format] = [field(part), formatOf(part)];
    if (format === "null") return null;
    if (text === "" && isNullIfEmpty(part, format)) return null;
    if (format === "text") return text;
    if (format === "schema")
      return { json: text, version: schemaOf(part)?.version, message: field(`${part}-message`).trim() || undefined };
    const base64 = hexToBase64(text);
    if (base64 === undefined) throw new Error(t.records.badHex);
    return { base64 };
  };
  const produce = async (field: (name: string) => string): Promise<void> => {
    const sent = await call("POST /topics/:topic/records", {
      topic,
      ...(field("partition") !== "" && { partition: Number(field("partition")) }),
      key: dataOf("key", field),
      value: dataOf("value", field),
      headers: pairsOf(field("headers"), t).map(([name, value]) => ({ name, value })),
    }).catch((error: unknown) => {
      const fields = error instanceof ApiError ? error.fields : undefined;
      setProblems(fields ?? {});
      throw fields === undefined ? error : new Error(t.records.notWritten);
    });
    onWritten(sent);
  };
  return (
    <FormDialog
      wide
      title={t.records.produceTitle}
      action={t.records.produce}
      disabled={hasRegistry && !lookup.isFetchedAfterMount}
      onSubmit={produce}
      onClose={onClose}
    >
      {lookup.error !== null && (
        <Notice tone="warn">
          <p>{t.records.schemasUnknown}</p>
          <p>
            <ErrorText error={lookup.error} />
          </p>
          <Button small busy={lookup.isFetching} onClick={() => void lookup.refetch()}>
            {t.records.lookUpAgain}
          </Button>
        </Notice>
      )}
      {(["key", "value"] as const).map((part) => (
        <PartEditor
          key={part}
          part={part}
          schema={schemaOf(part)}
          format={formatOf(part)}
          problem={problems[part]}
          onFormat={(format) => setChosen({ ...chosen, [part]: format })}
          onEdit={() => setProblems({ ...problems, [part]: undefined })}
        />
      ))}
      <div className="data-fields">
        <Field label={t.records.headers} hint={t.records.headersHint}>
          <TextArea name="headers" rows={2} />
        </Field>
        <Field label={t.common.partition}>
          <Input name="partition" type="number" min={0} defaultValue={partition} placeholder={t.records.byKey} />
        </Field>
      </div>
    </FormDialog>
  );
}

interface EditorProps {
  readonly part: Part;
  readonly schema: PartSchema;
  readonly format: Format;
  readonly problem: string | undefined;
  readonly onFormat: (format: Format) => void;
  readonly onEdit: () => void;
}

function PartEditor({ part, schema, format, problem, onFormat, onEdit }: EditorProps): ReactNode {
  const t = useText();
  const offersSchema = schema !== null || format === "schema";
  const schemaOption = {
    value: "schema",
    label: schema ? FORMAT_NAMES[schema.schemaType] : t.records.withSchema,
  } as const;
  return (
    <div className="data-editor">
      <Field label={t.records[part]} error={format === "schema" ? problem : undefined}>
        <TextArea
          name={part}
          rows={part === "key" ? 1 : 7}
          disabled={format === "null"}
          placeholder={isNullIfEmpty(part, format) ? "null" : ""}
          onChange={onEdit}
        />
      </Field>
      <Segmented<Format>
        label={t.records.encoding(t.records[part])}
        value={format}
        onChange={onFormat}
        options={[
          ...(offersSchema ? [schemaOption] : []),
          { value: "text", label: t.records.text },
          { value: "hex", label: "Hex" },
          { value: "null", label: "null" },
        ]}
      />
      {schema && <SchemaUse part={part} schema={schema} format={format} />}
    </div>
  );
}

/** Says whether the topic's schema will be applied. */
function SchemaUse({
  part,
  schema,
  format,
}: Pick<EditorProps, "part" | "format"> & { readonly schema: SubjectVersion }): ReactNode {
  const t = useText();
  if (format === "null") return null;
  if (format !== "schema") return <Notice tone="warn">{t.records.notEncoded(schema.subject)}</Notice>;
  return (
    <>
      <details>
        <summary className="field-note">{t.records.encodedWith(schema.subject, schema.version)}</summary>
        <SchemaText schema={schema} before={undefined} />
      </details>
      {schema.schemaType === "PROTOBUF" && (
        <Field label={t.records.message}>
          <Input name={`${part}-message`} placeholder={t.records.firstMessage} />
        </Field>
      )}
    </>
  );
}
