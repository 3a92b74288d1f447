import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { packageRoot } from "../../test/support/harness/package-root.ts";

/** By page and name: the text between the comments `NAME:begin` and `NAME:end`. */
export type Generated = Readonly<Record<string, Readonly<Record<string, string>>>>;

/** Writes nothing unless every page has its comments. */
export function writeGenerated(generated: Generated, root = packageRoot): void {
  const pages = Object.entries(generated).map(([path, parts]) => {
    let page = readFileSync(join(root, path), "utf8");
    for (const [name, text] of Object.entries(parts)) {
      const place = new RegExp(`(?<=<!-- ${name}:begin -->)[^]*(?=<!-- ${name}:end -->)`);
      if (!place.test(page)) throw new Error(`${path} lacks the comments ${name}:begin and ${name}:end`);
      page = page.replace(place, () => (text.endsWith("\n") ? `\n${text}` : text));
    }
    return [path, page] as const;
  });
  for (const [path, page] of pages) writeFileSync(join(root, path), page);
}
