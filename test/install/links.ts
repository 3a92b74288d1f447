import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** The relative links and images, in the Markdown pages among `files`, whose target is not in `root`. */
export function brokenLinks(root: string, files: readonly string[]): string[] {
  const pages = files.filter((path) => path.endsWith(".md") && !path.startsWith("node_modules/"));
  if (!pages.includes("README.md")) throw new Error(`${root} has no README.md`);
  return pages.flatMap((page) => {
    const text = readFileSync(join(root, page), "utf8").replace(/^```[^]*?^```/gm, "");
    return (text.match(/(?<=\]\(|\b(?:src|href)=")[^\s)"#]+/g) ?? [])
      .filter((target) => !/^\w+:/.test(target) && !existsSync(join(root, dirname(page), target)))
      .map((target) => `${page}: ${target}`);
  });
}
