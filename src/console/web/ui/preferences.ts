import { useSyncExternalStore } from "react";
import { withStorage } from "./storage.ts";

export interface Preference<T> {
  readonly get: () => T;
  readonly use: () => T;
  readonly set: (value: T) => void;
}

/** A choice that the browser remembers. `apply` shows it on the document. */
function preference<T extends string>(
  name: string,
  values: readonly T[],
  initial: T,
  apply: (value: T) => void,
): Preference<T> {
  const key = `odradek.${name}`;
  const listeners = new Set<() => void>();
  const stored = withStorage((storage) => storage.getItem(key));
  let current = values.find((value) => value === stored) ?? initial;
  apply(current);
  const subscribe = (listener: () => void): (() => void) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  return {
    get: () => current,
    use: () => useSyncExternalStore(subscribe, () => current),
    set(value) {
      current = value;
      withStorage((storage) => storage.setItem(key, value));
      apply(value);
      for (const listener of listeners) listener();
    },
  };
}

export type Language = "en" | "zh";

export const language = preference<Language>(
  "language",
  ["en", "zh"],
  navigator.language.startsWith("zh") ? "zh" : "en",
  (value) => {
    document.documentElement.lang = value === "zh" ? "zh-CN" : "en";
  },
);

export const theme = preference(
  "theme",
  ["light", "dark"],
  matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light",
  (value) => {
    document.documentElement.dataset["theme"] = value;
  },
);
