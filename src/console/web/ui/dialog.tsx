import { X } from "lucide-react";
import { useId, useLayoutEffect, useRef, useState, type ReactNode } from "react";
import { BlockerContext, BLOCKS_NOTHING, useBlockers } from "./blockers.ts";
import { Button, classes, Field, Input } from "./controls.tsx";
import { useCommonText } from "./messages.ts";
import { ErrorText, Notice } from "./states.tsx";
import { toast } from "./toast.tsx";

interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly wide?: boolean;
  /** The dialog stays open while `run` works, shows its error, and closes when it succeeds. */
  readonly submit?: {
    readonly label: string;
    readonly run: () => Promise<unknown>;
    readonly danger?: boolean;
    readonly disabled?: boolean;
    /** False if it also works in a read-only console. */
    readonly changes?: boolean;
  };
  readonly children?: ReactNode;
}

/** The browser's own messages would be in its language, and not in the page's. */
function problemOf(input: HTMLInputElement, t: ReturnType<typeof useCommonText>): string | undefined {
  const { validity, required, value, type, min, max, step } = input;
  const field = input.labels?.[0]?.textContent ?? "";
  if (validity.badInput || validity.stepMismatch) return step === "any" ? t.number(field) : t.wholeNumber(field);
  if (required && (type === "password" ? value : value.trim()) === "") return t.fillIn(field);
  if (validity.rangeUnderflow) return t.atLeast(field, min);
  return validity.rangeOverflow ? t.atMost(field, max) : undefined;
}

/** A modal form. It is open for as long as it is rendered. */
export function Dialog({ title, onClose, wide, submit, children }: DialogProps): ReactNode {
  const t = useCommonText();
  const id = useId();
  const ref = useRef<HTMLDialogElement>(null);
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<Error>();
  const [isBlocked, addBlocker] = useBlockers();
  const isDisabled = isBlocked || submit?.disabled === true;
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    dialog?.querySelector<HTMLElement>(".dialog-body :is(input, select, textarea), footer button")?.focus();
    // Closing returns the focus to where it was.
    return () => dialog?.close();
  }, []);
  // In a tall form, the error would be out of sight.
  useLayoutEffect(() => {
    if (error !== undefined)
      ref.current?.querySelector(".dialog-body > :last-child")?.scrollIntoView({ block: "nearest" });
  }, [error]);
  const run = async (): Promise<void> => {
    if (submit === undefined || isDisabled || busy) return;
    for (const input of ref.current?.querySelectorAll<HTMLInputElement>("input:enabled") ?? []) {
      const problem = problemOf(input, t);
      if (problem === undefined) continue;
      input.focus();
      return setError(new Error(problem));
    }
    setBusy(true);
    setError(undefined);
    // The user may close the dialog meanwhile.
    try {
      await submit.run();
      if (ref.current !== null) onClose();
    } catch (thrown) {
      (ref.current === null ? toast : setError)(thrown as Error);
    }
    setBusy(false);
  };
  return (
    <dialog
      ref={ref}
      className={classes("dialog", wide && "dialog-wide")}
      aria-labelledby={id}
      onCancel={(event) => {
        event.stopPropagation();
        // A file input fires this event too.
        if (event.target === event.currentTarget) onClose();
      }}
    >
      <form
        noValidate
        onChange={() => setError(undefined)}
        onSubmit={(event) => {
          event.preventDefault();
          event.stopPropagation();
          void run();
        }}
      >
        <header>
          <h2 id={id}>{title}</h2>
          <Button variant="ghost" small icon={X} label={t.close} onClick={onClose} />
        </header>
        <div className="dialog-body">
          <BlockerContext value={addBlocker}>{children}</BlockerContext>
          {error && (
            // The last attempt's error blocks neither this form nor one around it.
            <BlockerContext value={BLOCKS_NOTHING}>
              <Notice tone="bad">
                <ErrorText error={error} />
              </Notice>
            </BlockerContext>
          )}
        </div>
        {submit && (
          <footer>
            <Button onClick={onClose}>{t.cancel}</Button>
            <Button
              type="submit"
              changes={submit.changes ?? true}
              variant={submit.danger === true ? "danger" : "primary"}
              busy={busy}
              disabled={isDisabled}
            >
              {submit.label}
            </Button>
          </footer>
        )}
      </form>
    </dialog>
  );
}

interface ConfirmProps {
  readonly disabled?: boolean;
  readonly title: string;
  /** The button's label: a verb that says what happens. */
  readonly action: string;
  /** A name that the user must type first, for what cannot be undone. */
  readonly typed?: string;
  readonly run: () => Promise<unknown>;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

/** Asks before a destructive action. */
export function Confirm({ title, action, typed, disabled = false, run, onClose, children }: ConfirmProps): ReactNode {
  const t = useCommonText();
  const [text, setText] = useState("");
  return (
    <Dialog
      title={title}
      onClose={onClose}
      submit={{
        label: action,
        run,
        danger: true,
        disabled: disabled || (typed !== undefined && text.trim() !== typed.trim()),
      }}
    >
      <div>{children}</div>
      {typed !== undefined && (
        <Field label={t.typeToConfirm(typed)}>
          <Input className="mono" value={text} onChange={(event) => setText(event.target.value)} />
        </Field>
      )}
    </Dialog>
  );
}
