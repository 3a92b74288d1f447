import { Keyboard } from "lucide-react";
import { useEffect, useState, type ReactNode } from "react";
import { Button, Dialog, Facts, navigate, usePageNames, type PageEntry } from "../ui/index.ts";
import { useText } from "./texts.ts";

export type NavEntry = NonNullable<PageEntry["nav"]> & { readonly path: string };

const keys = (...names: string[]): ReactNode => (
  <span className="row">
    {names.map((name) => (
      <kbd key={name}>{name}</kbd>
    ))}
  </span>
);

/** Handles the shortcuts, and renders the button that lists them. */
export function Shortcuts({ entries }: { readonly entries: readonly NavEntry[] }): ReactNode {
  const [t, names] = [useText(), usePageNames()];
  const [open, setOpen] = useState(false);
  useEffect(() => {
    let previous = "";
    const onKey = (event: KeyboardEvent): void => {
      if (event.ctrlKey || event.metaKey || event.altKey) return;
      if ((event.target as Element).closest("input, textarea, select, dialog") !== null) return;
      const entry = previous === "g" ? entries.find(({ key }) => key === event.key) : undefined;
      previous = entry === undefined ? event.key : "";
      if (entry !== undefined) navigate(entry.path);
      else if (event.key === "?") setOpen(true);
      else if (event.key === "/") document.querySelector<HTMLElement>("input[type=search]")?.focus();
      else return;
      event.preventDefault();
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, [entries]);
  return (
    <>
      <Button variant="ghost" icon={Keyboard} label={t.shortcuts} onClick={() => setOpen(true)} />
      {open && (
        <Dialog title={t.shortcuts} onClose={() => setOpen(false)}>
          <Facts
            items={[
              ...entries.map(({ name, key }) => [names[name], keys("g", key)] as const),
              [t.search, keys("/")],
              [t.rows, keys("↑", "↓", "Enter")],
              [t.closeDialog, keys("Esc")],
              [t.shortcuts, keys("?")],
            ]}
          />
        </Dialog>
      )}
    </>
  );
}
