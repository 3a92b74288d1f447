import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** A target is a path from the root, with an optional `#anchor`. */

const withoutCodeBlocks = (text: string): string => text.replaceAll(/^ *```[^]*?^ *```/gm, "");

/** The targets of a Markdown page's relative links and images. */
export function linksOf(page: string, text: string): string[] {
  return (withoutCodeBlocks(text).match(/(?<=\]\(|\b(?:src|href)=")[^\s)"]+/g) ?? [])
    .filter((link) => !/^\w+:/.test(link))
    .map((link) => (link.startsWith("#") ? page + link : join(dirname(page), link)));
}

/** The pages of the manual that any kind of file names by their paths, outside URLs. */
export function mentionsOf(text: string): string[] {
  return text.replaceAll(/https?:\/\/\S+/g, "").match(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? [];
}

/** The anchors that GitHub gives a page's headings, and those that it sets itself. */
export function anchorsOf(text: string): string[] {
  const headings = (withoutCodeBlocks(text).match(/(?<=^#+ ).+/gm) ?? []).map((heading) =>
    heading
      .replaceAll(/\]\([^)]*\)/g, "")
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}_ -]/gu, "")
      .replaceAll(" ", "-"),
  );
  return [...headings, ...(text.match(/(?<=<a id=")[^"]+/g) ?? [])];
}

export function isBroken(root: string, target: string): boolean {
  const [path = "", anchor] = target.split("#");
  if (!existsSync(join(root, path))) return true;
  return anchor !== undefined && !anchorsOf(readFileSync(join(root, path), "utf8")).includes(anchor);
}

/** The links, in the Markdown pages among `files`, whose target is not in `root`. */
export function brokenLinks(root: string, files: readonly string[]): string[] {
  const pages = files.filter((path) => path.endsWith(".md") && !path.startsWith("node_modules/"));
  if (!pages.includes("README.md")) throw new Error(`${root} has no README.md`);
  return pages.flatMap((page) =>
    linksOf(page, readFileSync(join(root, page), "utf8"))
      .filter((target) => isBroken(root, target))
      .map((target) => `${page}: ${target}`),
  );
}
