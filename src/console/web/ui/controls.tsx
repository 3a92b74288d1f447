import { Check, Copy, LoaderCircle, Search, type LucideIcon } from "lucide-react";
import {
  cloneElement,
  useId,
  useState,
  type ComponentProps,
  type KeyboardEvent,
  type ReactElement,
  type ReactNode,
} from "react";
import { useBlocksForm } from "./blockers.ts";
import { useCommonText } from "./messages.ts";
import { useSession } from "./queries.ts";

export const classes = (...names: (string | false | undefined)[]): string => names.filter(Boolean).join(" ");

export interface ButtonProps extends ComponentProps<"button"> {
  readonly variant?: "default" | "primary" | "danger" | "ghost";
  readonly small?: boolean;
  readonly icon?: LucideIcon;
  /** The name of a button that shows only its icon. */
  readonly label?: string;
  readonly busy?: boolean;
  /** The button leads to a change in the cluster, so a read-only console disables it. */
  readonly changes?: boolean;
}

export function Button({
  variant = "default",
  small,
  icon,
  label,
  busy,
  changes,
  children,
  className,
  disabled,
  ...rest
}: ButtonProps): ReactNode {
  const t = useCommonText();
  const locked = useSession().readOnly && changes === true;
  const Icon = busy === true ? LoaderCircle : icon;
  return (
    <button
      type="button"
      aria-label={label}
      title={locked ? t.readOnly : label}
      {...rest}
      disabled={locked || disabled === true || busy === true}
      className={classes(
        "button",
        `button-${variant}`,
        small && "button-small",
        children === undefined && "button-icon",
        className,
      )}
    >
      {Icon && <Icon className={classes(busy && "spin")} />}
      {children}
    </button>
  );
}

export function CopyButton({ text, label }: { readonly text: string; readonly label?: string }): ReactNode {
  const t = useCommonText();
  const [copied, setCopied] = useState(false);
  // Browsers offer the clipboard only to HTTPS and loopback.
  if (!isSecureContext) return null;
  return (
    <Button
      variant="ghost"
      small
      icon={copied ? Check : Copy}
      label={copied ? t.copied : (label ?? t.copy)}
      onClick={() => void navigator.clipboard.writeText(text).then(() => setCopied(true))}
      onBlur={() => setCopied(false)}
    />
  );
}

interface FieldProps {
  readonly label: string;
  readonly hint?: ReactNode;
  readonly error?: ReactNode;
  /** One Input, TextArea or Select. */
  readonly children: ReactElement<ComponentProps<"input">>;
}

export function Field({ label, hint, error, children }: FieldProps): ReactNode {
  const id = useId();
  const note = error ?? hint;
  useBlocksForm(error !== undefined);
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {cloneElement(children, {
        id,
        "aria-invalid": error !== undefined,
        "aria-describedby": note === undefined ? undefined : `${id}-note`,
      })}
      {note !== undefined && (
        <p id={`${id}-note`} className={classes("field-note", error !== undefined && "text-bad")}>
          {note}
        </p>
      )}
    </div>
  );
}

export function Input({ className, ...rest }: ComponentProps<"input">): ReactNode {
  return <input autoComplete="off" spellCheck={false} {...rest} className={classes("input", className)} />;
}

export function TextArea({ className, ...rest }: ComponentProps<"textarea">): ReactNode {
  return <textarea spellCheck={false} rows={4} {...rest} className={classes("input mono", className)} />;
}

export function Select({ className, ...rest }: ComponentProps<"select">): ReactNode {
  return <select {...rest} className={classes("input", className)} />;
}

interface ValueProps<T> {
  readonly label: string;
  readonly value: T;
  readonly onChange: (value: T) => void;
}

export function Checkbox({ label, value, onChange }: ValueProps<boolean>): ReactNode {
  return (
    <label className="checkbox">
      <input type="checkbox" checked={value} onChange={(event) => onChange(event.target.checked)} />
      {label}
    </label>
  );
}

/** The key `/` focuses the first one on the page. */
export function SearchInput({ label, value, onChange }: ValueProps<string>): ReactNode {
  return (
    <div className="search">
      <Search />
      <Input
        type="search"
        aria-label={label}
        placeholder={label}
        value={value}
        onChange={(event) => onChange(event.target.value)}
      />
      <kbd aria-hidden>/</kbd>
    </div>
  );
}

interface ChoiceProps<T> extends ValueProps<T> {
  readonly options: readonly { readonly value: T; readonly label: ReactNode; readonly count?: number | undefined }[];
}

/** One stop for the Tab key; the arrow keys choose. */
function Choices<T extends string>({
  label,
  value,
  onChange,
  options,
  tabs,
}: ChoiceProps<T> & { readonly tabs: boolean }): ReactNode {
  const chosen = Math.max(
    0,
    options.findIndex((option) => option.value === value),
  );
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = event.key === "ArrowRight" ? 1 : event.key === "ArrowLeft" ? -1 : 0;
    const next = (chosen + step + options.length) % options.length;
    if (step === 0 || options[next] === undefined) return;
    onChange(options[next].value);
    (event.currentTarget.children[next] as HTMLElement).focus();
  };
  return (
    <div
      role={tabs ? "tablist" : "radiogroup"}
      aria-label={label}
      className={tabs ? "tabs" : "segmented"}
      onKeyDown={onKeyDown}
    >
      {options.map((option, at) => (
        <button
          key={option.value}
          type="button"
          role={tabs ? "tab" : "radio"}
          {...{ [tabs ? "aria-selected" : "aria-checked"]: at === chosen }}
          tabIndex={at === chosen ? 0 : -1}
          onClick={() => onChange(option.value)}
        >
          {option.label}
          {option.count !== undefined && <span className="count">{option.count.toLocaleString("en")}</span>}
        </button>
      ))}
    </div>
  );
}

export function Tabs<T extends string>(props: ChoiceProps<T>): ReactNode {
  return <Choices {...props} tabs />;
}

export function Segmented<T extends string>(props: ChoiceProps<T>): ReactNode {
  return <Choices {...props} tabs={false} />;
}
