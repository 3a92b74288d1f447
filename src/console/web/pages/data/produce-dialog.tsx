import { useState, type ReactNode } from "react";
import { PARTS, PLAIN_FORMATS, type Part } from "../../../../schemas/format-names.ts";
import type { EnteredData, TopicSchema } from "../../../views/record-encoding.ts";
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
import type { ChosenFormat } from "./format-choice.tsx";
import { useFormatText } from "./format-texts.ts";
import { hexToBase64, indented } from "./payload.ts";
import { ambiguousNames, drafts, parseHeaders, type Draft, type DraftFormat, type PartDraft } from "./produce-draft.ts";
import type { Selection } from "./record-lists.tsx";
import { useText } from "./texts.ts";

/** A key or value as the form shows it. */
interface PartState {
  readonly format: DraftFormat;
  readonly text: string;
  readonly message: string;
  readonly schemaId: number | undefined;
  /** Null if there is no schema, and undefined while that is unknown. */
  readonly schema: TopicSchema | null | undefined;
  readonly file: ChosenFormat["file"];
}

interface ProduceProps {
  readonly selection: Selection;
  readonly chosen: Readonly<Record<Part, ChosenFormat>>;
  readonly onWritten: (sent: { partition: number; offset: number }) => void;
  readonly onClose: () => void;
}

const isNullIfEmpty = (part: Part, format: DraftFormat): boolean => part === "key" && format !== "hex";

/** A topic's schema comes before the format in which it is read, so that no look at its bytes leads to writing without it. */
function defaultFormat({ format, file }: ChosenFormat, schema: PartState["schema"]): DraftFormat {
  if (schema !== null) return "schema";
  return file === undefined ? (PLAIN_FORMATS.find((name) => name === format) ?? "text") : "file";
}

function stateOf(draft: PartDraft, chosen: ChosenFormat, schema: PartState["schema"]): PartState {
  const { file } = chosen;
  const hasLostFile = draft.format === "file" && file === undefined;
  const format = (hasLostFile ? undefined : draft.format) ?? defaultFormat(chosen, schema);
  const examples: Partial<Record<DraftFormat, string | undefined>> = { schema: schema?.example, file: file?.example };
  return {
    format,
    text: draft.text ?? indented(examples[format] ?? ""),
    message: draft.message ?? "",
    schemaId: draft.schemaId,
    schema,
    file,
  };
}

export function ProduceRecord({
  selection: { topic, partition },
  chosen,
  onWritten,
  onClose,
}: ProduceProps): ReactNode {
  const t = useText();
  const { hasRegistry } = useSession();
  const lookup = useApi("GET /topics/:topic/schemas", { topic }, { enabled: hasRegistry });
  const words = useFormatText();
  const [draft, setDraft] = useState(drafts.get(topic) ?? {});
  const [problems, setProblems] = useState<Partial<Record<Part, string | undefined>>>({});
  // A cached result may be older than the topic's first schema.
  const schemas = lookup.isFetchedAfterMount && lookup.isSuccess ? lookup.data : undefined;
  const partState = (part: Part): PartState =>
    stateOf(draft[part] ?? {}, chosen[part], hasRegistry ? schemas?.[part] : null);
  const { headers = "", partition: partitionText = String(draft.keyPartition ?? partition ?? "") } = draft;
  const keep = (next: Draft): void => {
    drafts.set(topic, next);
    setDraft(next);
  };

  const dataOf = (part: Part): EnteredData => {
    const { text, format, message, schema, schemaId, file } = partState(part);
    if (format === "null") return null;
    if (text === "" && isNullIfEmpty(part, format)) return null;
    if (format === "text") return text;
    if (format === "schema")
      return { json: text, version: schema?.version, schemaId, message: message.trim() || undefined };
    if (format === "file" && file !== undefined) return { text, format: file.format };
    if (format !== "hex") return { text, format };
    const base64 = hexToBase64(text);
    if (base64 === undefined) throw new Error(t.records.badHex);
    return { base64 };
  };
  const produce = async (): Promise<void> => {
    const sent = await call("POST /topics/:topic/records", {
      topic,
      ...(partitionText !== "" && { partition: Number(partitionText) }),
      key: dataOf("key"),
      value: dataOf("value"),
      headers: parseHeaders(headers, t.records.badPair),
    }).catch((error: unknown) => {
      const fields = error instanceof ApiError ? error.fields : undefined;
      setProblems(fields ?? {});
      if (error instanceof ApiError && error.mayBeDone) throw new Error(`${t.records.mayBeWritten} (${error.message})`);
      throw fields === undefined ? error : new Error(t.records.notWritten);
    });
    onWritten(sent);
  };
  const guessedNames = ambiguousNames(headers);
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
      {PARTS.map((part) => (
        <PartEditor
          key={part}
          part={part}
          state={partState(part)}
          problem={problems[part]}
          onChange={(change) => {
            keep({
              ...draft,
              ...(part === "key" && { keyPartition: undefined }),
              [part]: { ...draft[part], ...change },
            });
            setProblems({ ...problems, [part]: undefined });
          }}
        />
      ))}
      <div className="data-fields">
        <Field
          label={t.records.headers}
          hint={guessedNames.length === 0 ? t.records.headersHint : t.records.headerNames(guessedNames.join(", "))}
        >
          <TextArea
            name="headers"
            rows={2}
            value={headers}
            onChange={(event) => keep({ ...draft, headers: event.target.value })}
          />
        </Field>
        <Field label={t.common.partition}>
          <Input
            name="partition"
            type="number"
            min={0}
            value={partitionText}
            onChange={(event) => keep({ ...draft, partition: event.target.value })}
            placeholder={t.records.byKey}
          />
        </Field>
      </div>
      <div>
        <Button
          small
          onClick={() => {
            keep({});
            setProblems({});
          }}
        >
          {words.startOver}
        </Button>
      </div>
    </FormDialog>
  );
}

interface EditorProps {
  readonly part: Part;
  readonly state: PartState;
  readonly problem: string | undefined;
  readonly onChange: (change: PartDraft) => void;
}

const KEY_ROWS_MAX = 4;

function PartEditor({ part, state, problem, onChange }: EditorProps): ReactNode {
  const [t, words] = [useText(), useFormatText()];
  const { format, text, schema, file } = state;
  const offersSchema = schema !== null || format === "schema";
  const schemaOption = {
    value: "schema",
    label: schema ? FORMAT_NAMES[schema.schemaType] : t.records.withSchema,
  } as const;
  return (
    <div className="data-editor">
      <Field label={t.records[part]} error={problem}>
        <TextArea
          name={part}
          rows={part === "key" ? Math.min(text.split("\n").length, KEY_ROWS_MAX) : 7}
          disabled={format === "null"}
          placeholder={isNullIfEmpty(part, format) ? "null" : ""}
          value={text}
          onChange={(event) => onChange({ text: event.target.value })}
        />
      </Field>
      <Segmented<DraftFormat>
        label={t.records.encoding(t.records[part])}
        value={format}
        onChange={(next) => onChange({ format: next })}
        options={[
          ...(offersSchema ? [schemaOption] : []),
          ...(file === undefined
            ? []
            : [{ value: "file", label: file.name.slice(file.name.lastIndexOf(".")) } as const]),
          ...PLAIN_FORMATS.map((value) => ({ value, label: words.names[value] })),
          { value: "null", label: "null" },
        ]}
      />
      <SchemaUse state={state} onChange={onChange} />
    </div>
  );
}

/** Says whether the topic's schema will be applied. */
function SchemaUse({
  state: { schema, schemaId, format, message },
  onChange,
}: Pick<EditorProps, "state" | "onChange">): ReactNode {
  const t = useText();
  const words = useFormatText();
  if (format === "schema" && schemaId !== undefined && schemaId !== schema?.id)
    return <p className="field-note">{words.ownSchema(schemaId)}</p>;
  if (!schema || format === "null") return null;
  if (format !== "schema") return <Notice tone="warn">{t.records.notEncoded(schema.subject)}</Notice>;
  return (
    <>
      <details>
        <summary className="field-note">{t.records.encodedWith(schema.subject, schema.version)}</summary>
        <SchemaText schema={schema} before={undefined} />
      </details>
      {schema.schemaType === "PROTOBUF" && (
        <Field label={t.records.message}>
          <Input
            value={message}
            onChange={(event) => onChange({ message: event.target.value })}
            placeholder={t.records.firstMessage}
          />
        </Field>
      )}
    </>
  );
}
