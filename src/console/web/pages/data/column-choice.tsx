import { useState, type ReactNode } from "react";
import { Button, Checkbox, Dialog, Field, TextArea, messages, useParam } from "../../ui/index.ts";
import { visible } from "./payload.ts";

const useText = messages({
  en: {
    title: "Columns",
    found: "Fields in the first records",
    chosen: "Chosen fields",
    hint: "One on each line, such as value.items[0].price or header.source. Without any, the whole value is shown.",
    apply: "Apply",
  },
  zh: {
    title: "选择列",
    found: "前几条记录中的字段",
    chosen: "已选字段",
    hint: "每行一个，例如 value.items[0].price 或 header.source。留空则显示整个值。",
    apply: "应用",
  },
});

function fieldsIn(text: string): string[] {
  return [...new Set(text.split("\n").map((line) => line.trim()))].filter((line) => line !== "");
}

/** The fields that the page's address names as columns. */
export function useColumns(): string[] {
  return fieldsIn(useParam("columns")[0]);
}

export function ColumnChoice({ offered = [] }: { readonly offered: readonly string[] | undefined }): ReactNode {
  const t = useText();
  const [columns, setColumns] = useParam("columns");
  const [draft, setDraft] = useState<string>();
  const chosen = fieldsIn(draft ?? "");
  const choose = (field: string, isOn: boolean): void =>
    setDraft((isOn ? [...chosen, field] : chosen.filter((one) => one !== field)).join("\n"));
  return (
    <>
      <Button small onClick={() => setDraft(columns)}>
        {t.title}
      </Button>
      {draft !== undefined && (
        <Dialog
          title={t.title}
          submit={{ label: t.apply, changes: false, run: () => Promise.resolve(setColumns(chosen.join("\n"))) }}
          onClose={() => setDraft(undefined)}
        >
          {offered.length > 0 && (
            <fieldset className="data-offered">
              <legend>{t.found}</legend>
              {offered.map((field) => (
                <Checkbox
                  key={field}
                  label={visible(field)}
                  value={chosen.includes(field)}
                  onChange={(isOn) => choose(field, isOn)}
                />
              ))}
            </fieldset>
          )}
          <Field label={t.chosen} hint={t.hint}>
            <TextArea rows={4} value={draft} onChange={(event) => setDraft(event.target.value)} />
          </Field>
        </Dialog>
      )}
    </>
  );
}
