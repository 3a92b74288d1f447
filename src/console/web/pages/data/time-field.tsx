import { useState, type ReactNode } from "react";
import { asLocalTime, lacksZone, parseTimeOrAgo } from "../../../../lib/text/time.ts";
import { zonedTime } from "../../../zoned-time.ts";
import { Field, Input } from "../../ui/index.ts";
import { useFormatText } from "./format-texts.ts";

interface TimeFieldProps {
  readonly label: string;
  readonly initialMs: number;
  /** For a form that changes data, which does not guess a zone. */
  readonly needsZone?: boolean;
  /** Gets undefined while the text is not a time. */
  readonly onChange: (ms: number | undefined) => void;
}

const timeText = (ms: number): string => zonedTime(ms, ms % 1000 === 0 ? "seconds" : "milliseconds");

export function anHourAgo(): number {
  return 1000 * Math.floor(Date.now() / 1000 - 3600);
}

/** Reads a time as the commands do, and says how it read it. */
export function TimeField({ label, initialMs, needsZone = false, onChange }: TimeFieldProps): ReactNode {
  const t = useFormatText();
  const [text, setText] = useState(() => timeText(initialMs));
  const [ms, setMs] = useState<number | undefined>(initialMs);
  const isAmbiguous = (entered: string, read: number): boolean =>
    needsZone && lacksZone(entered) && asLocalTime(read) !== read;
  const enter = (entered: string): void => {
    const parsed = parseTimeOrAgo(entered, Date.now());
    // To Kafka, a negative time means an end of the log.
    const next = parsed === undefined ? undefined : Math.max(0, Math.floor(parsed));
    setText(entered);
    setMs(next);
    onChange(next !== undefined && isAmbiguous(entered, next) ? undefined : next);
  };
  const hint = ms !== undefined && (
    <>
      {text.trim() !== timeText(ms) && <span>{t.readAs(timeText(ms))} </span>}
      {lacksZone(text) && <span>{t.noZone} </span>}
      {ms > Date.now() && <strong role="alert">{t.future}</strong>}
    </>
  );
  const problem = (): string | undefined => {
    if (ms === undefined) return t.badTime;
    const inUtc = zonedTime(ms, "seconds", () => 0);
    return isAmbiguous(text, ms) ? t.whichZone(inUtc, timeText(asLocalTime(ms))) : undefined;
  };
  return (
    <div className="data-time">
      <Field label={label} hint={hint} error={problem()}>
        <Input className="mono" maxLength={100} value={text} onChange={(event) => enter(event.target.value)} />
      </Field>
    </div>
  );
}
