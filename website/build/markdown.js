import GithubSlugger from "github-slugger";
import hljs from "highlight.js";
import MarkdownIt from "markdown-it";
import cjkFriendly from "markdown-it-cjk-friendly";
import { initialize as configureDiagrams, render as renderDiagram } from "mermaid";

/** Renders the pages as GitHub does, with the same anchors. */

const HEADING_TOKENS = 3;
const COMMENT = /<!--[^]*?-->/g;
/** Anything else that looks like a tag, such as <id>, is text. */
const ALLOWED_TAG = /(<a id="[\w\p{L}-]+">|<\/a>|<br ?\/?>|<\/?(?:details|summary|kbd|sub|sup)>)/u;
/** The site has a button for this. */
const LANGUAGE_LINE = /^\[?English\b.* \| \[?简体中文\S*$/m;

const markdown = new MarkdownIt({
  html: true,
  highlight: (code, language) => (hljs.getLanguage(language) ? hljs.highlight(code, { language }).value : ""),
}).use(cjkFriendly);
const { escapeHtml } = markdown.utils;

// The styles set this theme's colours.
configureDiagrams({
  theme: "base",
  look: "classic",
  flowchart: { wrappingWidth: 200 },
  sequence: { mirrorActors: false, actorMargin: 16, width: 110, height: 44, diagramMarginX: 8 },
});

/** The path of a file in the site, which has the repository's layout. Also takes a relative link with an anchor. */
export function outputOf(path) {
  return path
    .replace(/(?<=^|\/)README(?=(\.zh)?\.md(#|$))/, "index")
    .replace(/\.md(?=#|$)/, ".html")
    .replace(/(?<=^|\/)LICENSE$/, "LICENSE.txt");
}

/** What a reader sees of an inline token. */
export function textOf(inline) {
  const parts = inline.children.map(({ type, content }) => {
    if (type === "softbreak" || type === "hardbreak") return " ";
    if (type === "html_inline") return ALLOWED_TAG.test(content) ? "" : content.replaceAll(COMMENT, "");
    return content;
  });
  return parts.join("");
}

export const linksIn = (inline) =>
  inline.children.filter(({ type }) => type === "link_open").map((link) => link.attrGet("href"));

/** If a table's row begins at this token, and with code, returns that code. */
export function nameOfRow(tokens, index) {
  if (tokens[index].type !== "tr_open" || tokens[index + 1].type !== "td_open") return undefined;
  const [first] = tokens[index + 2].children;
  return first?.type === "code_inline" ? first.content : undefined;
}

export function parse(text) {
  const tokens = markdown.parse(text.replace(LANGUAGE_LINE, ""), {});
  const slugger = new GithubSlugger();
  for (const [index, token] of tokens.entries())
    if (token.type === "heading_open") token.attrSet("id", slugger.slug(textOf(tokens[index + 1])));
  // A search for a key, an option or an error code leads to its row. These ids come last, so they change no heading's.
  for (const [index, token] of tokens.entries()) {
    const name = nameOfRow(tokens, index);
    if (name !== undefined) token.attrSet("id", slugger.slug(`row-${name.split(" <")[0]}`));
  }
  return tokens;
}

/** Splits the tokens before each heading up to that level. `body` has a section's tokens without the heading's. */
export function sectionsOf(tokens, levelMax = 6) {
  const sections = [];
  for (const [index, token] of tokens.entries()) {
    const level = token.type === "heading_open" ? Number(token.tag.slice(1)) : Infinity;
    if (level <= levelMax)
      sections.push({ level, id: token.attrGet("id"), text: textOf(tokens[index + 1]), tokens: [] });
    sections.at(-1)?.tokens.push(token);
  }
  return sections.map((section) => ({ ...section, body: section.tokens.slice(HEADING_TOKENS) }));
}

export async function render(tokens) {
  const diagrams = new Map();
  for (const token of tokens.filter(({ type, info }) => type === "fence" && info === "mermaid"))
    diagrams.set(token, await renderDiagram(`diagram-at-line-${token.map[0]}`, token.content));
  return markdown.renderer.render(tokens, markdown.options, { diagrams });
}

function renderHtml(tokens, index) {
  const parts = tokens[index].content.replaceAll(COMMENT, "").split(ALLOWED_TAG);
  return parts.map((part, at) => (at % 2 === 1 ? part : escapeHtml(part))).join("");
}

const { rules } = markdown.renderer;
const renderCode = rules.fence;

rules.html_block = renderHtml;
rules.html_inline = renderHtml;
rules.table_open = () => '<div class="table" tabindex="0"><table>';
rules.table_close = () => "</table></div>";

// A browser would break a line after an option's hyphens. A long one must still wrap on a phone.
rules.code_inline = (tokens, index) => {
  const { content } = tokens[index];
  return `<code${/^--[\w-]{1,24}$/.test(content) ? ' class="option"' : ""}>${escapeHtml(content)}</code>`;
};

rules.link_open = (tokens, index) => {
  const link = tokens[index].attrGet("href");
  return `<a href="${escapeHtml(URL.canParse(link) ? link : outputOf(link))}">`;
};

rules.heading_close = (tokens, index) => {
  const id = escapeHtml(tokens[index - 2].attrGet("id"));
  return `<a class="permalink" href="#${id}" aria-labelledby="${id}"></a></${tokens[index].tag}>\n`;
};

rules.fence = (tokens, index, options, env, renderer) => {
  const diagram = env.diagrams.get(tokens[index]);
  if (diagram !== undefined) {
    // A screen reader would skip the labels in an image, and it has no description.
    const svg = diagram.svg.replace('role="img"', 'role="group"');
    return `<figure class="diagram" tabindex="0" style="--width: ${diagram.width}px">${svg}</figure>\n`;
  }
  const code = renderCode(tokens, index, options, env, renderer);
  return `<div class="code">${code.replace("<pre>", '<pre tabindex="0">')}</div>\n`;
};
