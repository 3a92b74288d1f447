import { useState, type ReactNode } from "react";
import {
  AVRO_FRAMINGS,
  avroFramingNamed,
  isAvroFile,
  isPlainFormat,
  PLAIN_FORMATS,
  type Part,
  type PlainFormat,
} from "../../../../schemas/format-names.ts";
import {
  api,
  Dialog,
  ErrorText,
  Field,
  Input,
  Select,
  toast,
  useApi,
  type InputOf,
  type OutputOf,
} from "../../ui/index.ts";
import { BASE_PATH } from "../../ui/base-path.ts";
import { withStorage } from "../../ui/storage.ts";
import { useFormatText } from "./format-texts.ts";
import { useText } from "./texts.ts";

type SchemaFiles = InputOf<"POST /schema-files/check">;
type Choice = PlainFormat | SchemaFiles | undefined;

/** How a topic's keys or values are read. */
export interface ChosenFormat {
  /** What the routes take. Undefined means automatic. */
  readonly format: string | undefined;
  readonly file: OutputOf<"POST /schema-files/check"> | undefined;
  readonly usesFile: boolean;
  /** The choice, if it is an Avro schema. */
  readonly avro: SchemaFiles | undefined;
  readonly isLoading: boolean;
  readonly error: Error | null;
  readonly choose: (choice: Choice) => void;
}

const FILES_BYTES_MAX = 1 << 20;

function storedChoice(key: string): Choice {
  const stored = withStorage((storage): unknown => JSON.parse(storage.getItem(key) ?? "null"));
  if (typeof stored === "string") return isPlainFormat(stored) ? stored : undefined;
  return stored instanceof Object && "files" in stored ? (stored as SchemaFiles) : undefined;
}

/** The browser remembers the choice, with the text of its schema files, and sends those again at each visit. */
export function useChosenFormat(topic: string, part: Part): ChosenFormat {
  const t = useFormatText();
  const key = `odradek.format${BASE_PATH}.${part}.${topic}`;
  const [choice, setChoice] = useState(() => storedChoice(key));
  const usesFile = typeof choice === "object";
  const upload = useApi("POST /schema-files/check", usesFile ? choice : { files: [] }, { enabled: usesFile });
  const choose = (next: Choice): void => {
    setChoice(next);
    const isStored = withStorage((storage) => {
      storage.removeItem(key);
      if (next !== undefined) storage.setItem(key, JSON.stringify(next));
      return true;
    });
    if (isStored !== true) toast(t.notRemembered);
  };
  const { data: file, isLoading, error } = upload;
  const avro = usesFile && choice.files.some(({ name }) => isAvroFile(name)) ? choice : undefined;
  return { format: usesFile ? file?.format : choice, file, usesFile, avro, isLoading, error, choose };
}

interface SelectProps {
  readonly part: Part;
  readonly chosen: ChosenFormat;
}

export function FormatSelect({ part, chosen }: SelectProps): ReactNode {
  const t = useFormatText();
  const [isAsking, setAsking] = useState(false);
  const select = (value: string): void => {
    if (value === "ask") setAsking(true);
    else if (value !== "file") chosen.choose(isPlainFormat(value) ? value : undefined);
  };
  return (
    <>
      <Field label={t.readPartAs[part]} error={chosen.error ? <ErrorText error={chosen.error} /> : undefined}>
        <Select
          value={chosen.usesFile ? "file" : (chosen.format ?? "auto")}
          onChange={(event) => select(event.target.value)}
        >
          {(["auto", ...PLAIN_FORMATS] as const).map((name) => (
            <option key={name} value={name}>
              {t.names[name]}
            </option>
          ))}
          {chosen.usesFile && <option value="file">{chosen.file?.name ?? t.files}</option>}
          <option value="ask">{t.chooseFile}</option>
        </Select>
      </Field>
      <FramingSelect part={part} chosen={chosen} />
      {isAsking && (
        <SchemaFileDialog title={t.readPartAs[part]} onChosen={chosen.choose} onClose={() => setAsking(false)} />
      )}
    </>
  );
}

function FramingSelect({ part, chosen: { avro, choose } }: SelectProps): ReactNode {
  const t = useFormatText();
  if (avro === undefined) return null;
  return (
    <Field label={t.framingOf[part]}>
      <Select
        value={avro.framing ?? "auto"}
        onChange={(event) => choose({ ...avro, framing: avroFramingNamed(event.target.value) })}
      >
        <option value="auto">{t.names.auto}</option>
        {AVRO_FRAMINGS.map((name) => (
          <option key={name} value={name}>
            {t.framingNames[name]}
          </option>
        ))}
      </Select>
    </Field>
  );
}

interface DialogProps {
  readonly title: string;
  readonly onChosen: (files: SchemaFiles) => void;
  readonly onClose: () => void;
}

function SchemaFileDialog({ onChosen, ...dialog }: DialogProps): ReactNode {
  const [t, { records }] = [useFormatText(), useText()];
  const [picked, setPicked] = useState<readonly File[]>([]);
  const [message, setMessage] = useState("");
  const isAvro = picked.some(({ name }) => isAvroFile(name));
  const run = async (): Promise<void> => {
    if (picked.reduce((sum, { size }) => sum + size, 0) > FILES_BYTES_MAX) throw new Error(t.filesTooLarge);
    const files = await Promise.all(picked.map(async (file) => ({ name: file.name, text: await file.text() })));
    const choice = { files, message: message.trim() || undefined };
    await api("POST /schema-files/check", choice);
    onChosen(choice);
  };
  return (
    <Dialog {...dialog} submit={{ label: t.use, run, changes: false, disabled: picked.length === 0 }}>
      <Field label={t.files} hint={t.filesHint}>
        <input
          type="file"
          multiple
          accept=".avsc,.proto"
          onChange={(event) => setPicked([...(event.target.files ?? [])])}
        />
      </Field>
      <Field label={isAvro ? t.avroType : records.message}>
        <Input
          placeholder={isAvro ? t.outermostType : records.firstMessage}
          value={message}
          onChange={(event) => setMessage(event.target.value)}
        />
      </Field>
    </Dialog>
  );
}
