import type { WriteStream } from "node:tty";
import { styleText } from "node:util";
import { styled, type Printable } from "../../lib/text/printable.ts";

export type Tone = "good" | "warn" | "bad";

/** Color only repeats what the words say. */
export type Paint = (tone: Tone, text: string) => Printable;

export const UNPAINTED: Paint = (_tone, text) => text;

const COLORS = { good: "green", warn: "yellow", bad: "red" } as const;
const PAINTED: Paint = (tone, text) =>
  styled(text, (escaped) => styleText(COLORS[tone], escaped, { validateStream: false }));

/** Node.js's `hasColors` considers NO_COLOR and TERM. */
export function paintFor(terminal: Partial<Pick<WriteStream, "hasColors">> | undefined): Paint {
  return terminal?.hasColors?.() === true ? PAINTED : UNPAINTED;
}
