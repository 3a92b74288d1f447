import { LABELS } from "./labels.js";
import { linksIn, parse, sectionsOf, textOf } from "./markdown.js";
import { addressOf, CONTENTS, HOMES, languageOf, resolveLink } from "./pages.js";

/** Derives the navigation from docs/README.md, so that there is one list of pages. */

/** The name that a row's first cell, or an item such as "Files: …", gives to the links after it. */
function taskOf(tokens, index) {
  const inline = tokens[index];
  if (tokens[index - 2]?.type === "tr_open") return textOf(inline);
  return /^([\w ,]+): /.exec(inline.content)?.[1];
}

/** An item has the title of its page or section, because the text of a link is often only part of a sentence. */
function itemOf(link, pages) {
  const target = resolveLink(CONTENTS, link);
  const page = pages.get(target.source);
  if (page === undefined) return undefined;
  const title = page.headings.find(({ id }) => id === target.anchor)?.text ?? page.title;
  return { title, address: addressOf(target), source: target.source };
}

/** A section's items in one language, each once, in groups that may be named after a task. */
function groupsOf({ body }, pages, language) {
  const groups = [{ items: [] }];
  const listed = new Set();
  for (const [index, token] of body.entries()) {
    if (token.type !== "inline") continue;
    const task = taskOf(body, index);
    if (task !== undefined) groups.push({ task, items: [] });
    for (const item of linksIn(token).flatMap((link) => itemOf(link, pages) ?? [])) {
      const isWanted = item.source !== CONTENTS && languageOf(item.source) === language;
      if (isWanted && !listed.has(item.address)) groups.at(-1).items.push(item);
      listed.add(item.address);
    }
  }
  const filled = groups.filter(({ items }) => items.length > 0);
  const hasOnlySingles = filled.every(({ items }) => items.length === 1);
  return hasOnlySingles ? [{ items: filled.flatMap(({ items }) => items) }] : filled;
}

/** Returns `{ title, groups: [{ task, items }], isOpen }` for each section of the sidebar on that page. */
export function navigationOf(source, pages) {
  const language = languageOf(source);
  const labels = LABELS[language];
  const [opening, ...parts] = sectionsOf(parse(pages.get(CONTENTS).text));
  const about = [
    { items: [itemOf("README.md", pages)] },
    ...groupsOf(opening, pages, "en"),
    { items: [itemOf("../CHANGELOG.md", pages)] },
  ];
  const sections = [
    ...(language === "zh" ? [{ title: labels.translated, groups: groupsOf(opening, pages, "zh") }] : []),
    ...parts.map((part) => ({ title: labels.sections[part.text] ?? part.text, groups: groupsOf(part, pages, "en") })),
    { title: labels.about, groups: about },
  ];
  const address = addressOf({ source });
  const hasPage = ({ groups }) => groups.some(({ items }) => items.some((item) => item.address === address));
  const open = source === HOMES.en ? sections[0] : sections.findLast(hasPage);
  return sections.map((section) => ({ ...section, isOpen: section === open }));
}
