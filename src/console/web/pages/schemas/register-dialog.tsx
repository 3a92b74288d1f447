import { useMutation } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import type { SubjectVersion } from "../../../../schemas/client.ts";
import {
  api,
  Button,
  Dialog,
  ErrorText,
  Field,
  Input,
  links,
  navigate,
  Notice,
  Select,
  TextArea,
  toast,
  type InputOf,
} from "../../ui/index.ts";
import { call } from "../data/forms.tsx";
import { FORMAT_NAMES, indented, referenceLines } from "./schema-text.tsx";
import { useText } from "./texts.ts";

/** Starts from `base`, or from nothing for a new subject. */
export function RegisterDialog({
  base,
  onClose,
}: {
  readonly base?: SubjectVersion;
  readonly onClose: () => void;
}): ReactNode {
  const t = useText();
  const [form, setForm] = useState({
    subject: base?.subject ?? "",
    schemaType: base?.schemaType ?? "AVRO",
    schema: base === undefined ? "" : indented(base),
    references: base === undefined ? "" : referenceLines(base),
  });
  const candidate = (): InputOf<"POST /subject/check"> => ({
    subject: base?.subject ?? form.subject.trim(),
    schemaType: form.schemaType,
    schema: form.schema,
    references: form.references
      .split("\n")
      .map((line) => line.trim())
      .filter((line) => line !== "")
      .map((line) => {
        const [, name, subject, version] = /^([^=]+)=(.+):(\d+)$/.exec(line) ?? [];
        if (name === undefined || subject === undefined) throw new Error(t.badReference(line));
        return { name, subject, version: Number(version) };
      }),
  });
  const check = useMutation({ mutationFn: async () => api("POST /subject/check", candidate()) });
  const bound = (name: keyof typeof form) => ({
    value: form[name],
    onChange: (event: { target: { value: string } }) => {
      check.reset();
      setForm({ ...form, [name]: event.target.value });
    },
  });
  const register = async (): Promise<void> => {
    check.reset();
    const { id, existingVersion } = await call("POST /subject/versions", candidate());
    toast(existingVersion === undefined ? t.registered(id) : t.unchanged(existingVersion, id));
    // Another version removes the dialog while it loads, and it would come back with the page.
    onClose();
    navigate(links.subject(candidate().subject, existingVersion));
  };
  const reasons = check.data?.reasons;
  const isEmpty = form.subject.trim() === "" || form.schema.trim() === "";
  return (
    <Dialog
      wide
      title={base === undefined ? t.registerSchema : t.newVersion}
      onClose={onClose}
      submit={{ label: t.register, run: register, disabled: isEmpty }}
    >
      <div className="data-fields">
        <Field label={t.subject} hint={base === undefined ? t.subjectHint : undefined}>
          <Input readOnly={base !== undefined} maxLength={1000} {...bound("subject")} />
        </Field>
        <Field label={t.format}>
          <Select {...bound("schemaType")}>
            {Object.entries(FORMAT_NAMES).map(([type, name]) => (
              <option key={type} value={type}>
                {name}
              </option>
            ))}
          </Select>
        </Field>
      </div>
      <Field label={t.schema}>
        <TextArea rows={12} {...bound("schema")} />
      </Field>
      <Field label={t.references} hint={t.referencesHint}>
        <TextArea rows={1} {...bound("references")} />
      </Field>
      <div>
        <Button busy={check.isPending} disabled={isEmpty} onClick={() => check.mutate()}>
          {t.check}
        </Button>
      </div>
      {check.error !== null && (
        <Notice tone="bad">
          <ErrorText error={check.error} />
        </Notice>
      )}
      {reasons !== undefined && (
        <Notice tone={reasons.length === 0 ? "good" : "bad"}>
          {reasons.length === 0 ? t.compatible : t.incompatible}
          {reasons.length > 0 && (
            <ul className="schema-reasons">
              {reasons.map((reason, index) => (
                <li key={index}>{reason}</li>
              ))}
            </ul>
          )}
        </Notice>
      )}
    </Dialog>
  );
}
