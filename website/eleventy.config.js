import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeAssets } from "./build/assets.js";
import { homeParts } from "./build/home.js";
import { outputOf, parse, render } from "./build/markdown.js";
import { navigationOf } from "./build/navigation.js";
import { LABELS } from "./build/labels.js";
import { counterpartOf, HOMES, languageOf, readPages, ROOT, sourceOf } from "./build/pages.js";
import { searchIndexScript } from "./build/search-index.js";

const OUTPUT = join(ROOT, "dist/website");

/** Every link is relative, and every script is a classic one, so the site works from file:// and below any path. */
export default function configure(eleventy) {
  const pages = readPages();
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));

  eleventy.setInputDirectory("..");
  eleventy.setOutputDirectory("../dist/website");
  eleventy.setIncludesDirectory("website/layouts");
  eleventy.setTemplateFormats(["md", "11ty.js"]);
  eleventy.setUseGitIgnore(false);
  eleventy.ignores.add("../!(docs)/**/*");
  eleventy.addPassthroughCopy({ "../docs/images": "docs/images", "../LICENSE": outputOf("LICENSE") });

  // No template language runs over the pages, so {{ }} stays text.
  eleventy.addExtension("md", { compile: (text) => () => render(parse(text)) });
  eleventy.addFilter("output", outputOf);

  eleventy.addGlobalData("version", version);
  eleventy.addGlobalData("layout", "page.njk");
  eleventy.addGlobalData("eleventyComputed", {
    permalink: ({ page, permalink }) => permalink || outputOf(sourceOf(page.inputPath)),
    view: async ({ page }) => {
      if (!page.inputPath?.endsWith(".md")) return undefined;
      const source = sourceOf(page.inputPath);
      const language = languageOf(source);
      return {
        ...pages.get(source),
        language,
        labels: LABELS[language],
        root: "../".repeat(source.split("/").length - 1),
        home: HOMES[language],
        parts: source === HOMES[language] ? await homeParts(pages.get(source).text) : undefined,
        counterpart: counterpartOf(source, pages),
        navigation: navigationOf(source, pages),
      };
    },
  });
  eleventy.addTemplate("search-index.11ty.js", {
    data: { layout: false, permalink: "assets/search-index.js" },
    render: () => searchIndexScript(pages),
  });

  eleventy.on("eleventy.before", async () => {
    rmSync(OUTPUT, { recursive: true, force: true });
    await writeAssets(join(OUTPUT, "assets"));
  });
}
