import type { WriteStream } from "node:tty";
import { formatted, type Printable } from "../../lib/text/printable.ts";

export type Tone = "good" | "warn" | "bad";

/** Color only repeats what the words say. */
export type Paint = (tone: Tone, text: string) => Printable;

export const UNPAINTED: Paint = (_tone, text) => text;

const COLORS: Readonly<Record<Tone, (text: string) => Printable>> = {
  good: (text) => formatted`\u001B[32m${text}\u001B[39m`,
  warn: (text) => formatted`\u001B[33m${text}\u001B[39m`,
  bad: (text) => formatted`\u001B[31m${text}\u001B[39m`,
};

/** Node.js's `hasColors` considers NO_COLOR and TERM. */
export function paintFor(terminal: Partial<Pick<WriteStream, "hasColors">> | undefined): Paint {
  return terminal?.hasColors?.() === true ? (tone, text) => COLORS[tone](text) : UNPAINTED;
}
