import { useRef, type ReactNode } from "react";
import { change } from "../../ui/client.ts";
import { Dialog } from "../../ui/index.ts";
import { queryClient } from "../../ui/queries.ts";

/** Calls a route that changes the cluster, and then reloads what the page shows. */
export const call: typeof change = (key, input) =>
  change(key, input).finally(() => void queryClient.invalidateQueries());

interface FormDialogProps {
  readonly title: string;
  readonly action: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  readonly wide?: boolean;
  /** `field` returns the value of the input with that name. */
  readonly onSubmit: (field: (name: string) => string) => Promise<unknown>;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

/** A dialog whose inputs keep their own values until it is submitted. */
export function FormDialog({
  action,
  danger = false,
  disabled = false,
  onSubmit,
  children,
  ...dialog
}: FormDialogProps): ReactNode {
  const anchor = useRef<HTMLOutputElement>(null);
  const field = (name: string): string =>
    (anchor.current?.form?.elements.namedItem(name) as HTMLInputElement | null)?.value ?? "";
  return (
    <Dialog {...dialog} submit={{ label: action, danger, disabled, run: () => onSubmit(field) }}>
      {children}
      <output ref={anchor} hidden />
    </Dialog>
  );
}
