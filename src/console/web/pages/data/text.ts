import { messages } from "../../ui/index.ts";
import { TEXTS } from "./texts.ts";

export type Text = (key: keyof typeof TEXTS, values?: Readonly<Record<string, string | number>>) => string;

function textIn(language: 0 | 1): Text {
  return (key, values = {}) => TEXTS[key][language].replace(/\{(\w+)\}/g, (_, name: string) => String(values[name]));
}

export const useText = messages({ en: textIn(0), zh: textIn(1) });
