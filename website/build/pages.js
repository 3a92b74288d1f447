import { readdirSync, readFileSync } from "node:fs";
import { join, posix, relative, sep } from "node:path";
import { outputOf, parse, sectionsOf } from "./markdown.js";

/** A page's source is the path of its Markdown file from the repository's root. */

export const ROOT = join(import.meta.dirname, "../..");
export const HOMES = { en: "README.md", zh: "README.zh.md" };
export const CONTENTS = "docs/README.md";

const withSlashes = (path) => path.replaceAll(sep, "/");

export const sourceOf = (path) => withSlashes(relative(ROOT, path));

export const languageOf = (source) => (source === HOMES.zh || source.startsWith("docs/zh/") ? "zh" : "en");

/** The page in the other language, or that language's first page if there is none. */
export function counterpartOf(source, pages) {
  const isChinese = languageOf(source) === "zh";
  const other = isChinese ? source.replace("docs/zh/", "docs/") : source.replace("docs/", "docs/zh/");
  if (other !== source && pages.has(other)) return other;
  return isChinese ? HOMES.en : HOMES.zh;
}

/** The source and the anchor that a link on the page `from` leads to. */
export function resolveLink(from, link) {
  const [path, anchor] = decodeURI(link).split("#");
  return { source: path === "" ? from : posix.join(posix.dirname(from), path), anchor };
}

/** From the site's root. */
export const addressOf = ({ source, anchor }) => outputOf(source) + (anchor === undefined ? "" : `#${anchor}`);

/** The Markdown files at the root and below docs, by source. */
export function readPages() {
  const manual = readdirSync(join(ROOT, "docs"), { recursive: true }).map((path) => `docs/${withSlashes(path)}`);
  const sources = [...readdirSync(ROOT), ...manual].filter((path) => path.endsWith(".md")).toSorted();
  return new Map(
    sources.map((source) => {
      const text = readFileSync(join(ROOT, source), "utf8");
      const [first, ...sections] = sectionsOf(parse(text));
      if (first?.level !== 1) throw new Error(`${source} has no title: begin it with a line such as "# Title"`);
      const headings = sections.map((section) => ({ level: section.level, id: section.id, text: section.text }));
      return [
        source,
        { source, text, title: first.text, headings, outline: headings.filter(({ level }) => level === 2) },
      ];
    }),
  );
}
