import { useState, type ReactNode } from "react";
import type { CompatibilityLevel } from "../../../../schemas/types.ts";
import { Button, Dialog, ErrorText, Field, Select, toast, useAction, useApi } from "../../ui/index.ts";
import { useText } from "./texts.ts";

/** Shows the level of a subject, or else the registry's, with a button that changes it. */
export function Compatibility({ subject }: { readonly subject?: string }): ReactNode {
  const t = useText();
  const [editing, setEditing] = useState(false);
  const { data, error } = useApi("GET /compatibility", { subject });
  if (data === undefined)
    return (
      error && (
        <span className="schema-level muted">
          {t.compatibility}: <ErrorText error={error} />
        </span>
      )
    );
  return (
    <div className="schema-level row">
      <span className="muted">{subject === undefined ? t.defaultLevel : t.compatibility}</span>
      <span>{data.inherited ? t.inherited(data.level) : data.level}</span>
      <Button changes onClick={() => setEditing(true)}>
        {t.setLevel}
      </Button>
      {editing && (
        <LevelDialog subject={subject} current={data.inherited ? null : data.level} onClose={() => setEditing(false)} />
      )}
    </div>
  );
}

interface LevelProps {
  readonly subject: string | undefined;
  /** Null if the subject inherits its level. */
  readonly current: CompatibilityLevel | null;
  readonly onClose: () => void;
}

function LevelDialog({ subject, current, onClose }: LevelProps): ReactNode {
  const t = useText();
  const [level, setLevel] = useState(current);
  const levels = Object.keys(t.levels) as CompatibilityLevel[];
  const change = useAction("PUT /compatibility");
  const run = async (): Promise<void> => {
    await change.mutateAsync({ subject, level });
    toast(t.levelSaved);
  };
  return (
    <Dialog title={t.setLevel} submit={{ label: t.save, run }} onClose={onClose}>
      <p>{subject === undefined ? t.defaultLevelHint : t.levelHint(subject)}</p>
      <Field label={t.level} hint={level === null ? undefined : t.levels[level]}>
        <Select
          value={level ?? ""}
          onChange={(event) => setLevel(levels.find((one) => one === event.target.value) ?? null)}
        >
          {subject !== undefined && <option value="">{t.inherit}</option>}
          {levels.map((one) => (
            <option key={one}>{one}</option>
          ))}
        </Select>
      </Field>
    </Dialog>
  );
}
