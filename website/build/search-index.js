import MiniSearch from "minisearch";
import { INDEX_OPTIONS } from "../browser/terms.js";
import { linksIn, nameOfRow, parse, sectionsOf, textOf } from "./markdown.js";
import { addressOf, languageOf, resolveLink } from "./pages.js";

const REFERRAL_LENGTH_MAX = 140;

/** Most readers look for what to do, and not for how it is built or when it changed. */
function weightOf(source) {
  if (source === "CHANGELOG.md") return 0.3;
  if (/^(docs\/internals\/|ARCHITECTURE|CONTRIBUTING)/.test(source)) return 0.5;
  return source.includes("/reference/") ? 0.8 : 1;
}

/** Returns `{ text, links, name, anchor }` for each paragraph, row and code block. Only a row can have the last two. */
function blocksOf(tokens) {
  const blocks = [];
  for (const [index, token] of tokens.entries()) {
    if (token.type === "fence" && token.info !== "mermaid") blocks.push({ parts: [token.content], links: [] });
    if (token.type === "paragraph_open" || token.type === "tr_open")
      blocks.push({ parts: [], links: [], name: nameOfRow(tokens, index), anchor: token.attrGet("id") });
    if (token.type === "inline") {
      blocks.at(-1).parts.push(textOf(token));
      for (const link of linksIn(token)) blocks.at(-1).links.push(link);
    }
  }
  return blocks.map(({ parts, ...block }) => ({ ...block, text: parts.join(" · ").trim() }));
}

/** A document for the section, and one for each of its rows that describes a name. */
function documentsOf({ source, title }, section, blocks) {
  const isOpening = section.level === 1;
  const place = isOpening ? title : `${title} › ${section.text}`;
  const shared = { language: languageOf(source), weight: weightOf(source) };
  const prose = blocks.filter(({ name }) => name === undefined);
  const rows = blocks.filter(({ name }) => name !== undefined);
  return [
    {
      ...shared,
      id: addressOf({ source, anchor: isOpening ? undefined : section.id }),
      place,
      title,
      heading: section.text,
      body: prose.map(({ text }) => text).join("\n"),
    },
    ...rows.map(({ name, anchor, text }) => ({
      ...shared,
      id: addressOf({ source, anchor }),
      place,
      name,
      body: text,
    })),
  ];
}

/** A short text with one link, such as a symptom with its remedy, describes the link's target, which is then found by it too. */
const isReferral = ({ text, links }) => links.length === 1 && text.length <= REFERRAL_LENGTH_MAX;

/** The index is a script, because a page from file:// may not fetch. */
export function searchIndexScript(pages) {
  const documents = [];
  const referrals = new Map();
  for (const page of pages.values()) {
    for (const section of sectionsOf(parse(page.text))) {
      const blocks = blocksOf(section.body);
      documents.push(documentsOf(page, section, blocks));
      for (const { text, links } of blocks.filter(isReferral)) {
        const target = addressOf(resolveLink(page.source, links[0]));
        referrals.set(target, `${referrals.get(target) ?? ""}\n${text}`);
      }
    }
  }
  const index = new MiniSearch(INDEX_OPTIONS);
  index.addAll(documents.flat().map((document) => ({ ...document, referrals: referrals.get(document.id) })));
  return `globalThis.odradekSearchIndex = ${JSON.stringify(JSON.stringify(index))};\n`;
}
