import { parseLogLine, readableLines } from "../../../host/log-text.ts";
import { printable } from "../../../lib/text/printable.ts";

/** Merges the nodes' lines in order of time. A line without a time stays behind the one before it. */
export function logText(linesByNode: Iterable<readonly [node: number, lines: readonly string[]]>): string {
  return Array.from(linesByNode)
    .flatMap(([node, lines]) => {
      let timeMs = 0;
      return lines.map((line) => ({ node, line, timeMs: (timeMs = parseLogLine(line)?.timeMs ?? timeMs) }));
    })
    .toSorted((a, b) => a.timeMs - b.timeMs)
    .flatMap(({ node, line }) => readableLines(line).map((text) => `node ${node} ${printable(text)}\n`))
    .join("");
}
