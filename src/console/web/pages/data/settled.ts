import { useEffect, useState } from "react";

const TYPING_PAUSE_MS = 250;

/** Follows a JSON value once it has stopped changing, so that not every keystroke starts a scan. */
export function useSettled<T>(value: T): T {
  const text = JSON.stringify(value);
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return JSON.parse(settled) as T;
}
