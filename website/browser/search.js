import MiniSearch from "minisearch";
import { excerptOf, findSections, matchesIn } from "./ranking.js";
import { INDEX_OPTIONS } from "./terms.js";

function element(tag, properties, children = []) {
  const created = Object.assign(document.createElement(tag), properties);
  for (const child of children) created.append(child);
  return created;
}

function loadIndex(root) {
  return new Promise((resolve, reject) => {
    const script = element("script", { src: `${root}assets/search-index.js` });
    script.addEventListener("load", () =>
      resolve(MiniSearch.loadJSONAsync(globalThis.odradekSearchIndex, INDEX_OPTIONS)),
    );
    script.addEventListener("error", () => reject(new Error(`Failed to load ${script.src}`)));
    document.head.append(script);
  });
}

function highlighted(text, terms) {
  const words = matchesIn(text, terms).toSorted((a, b) => b.length - a.length);
  if (words.length === 0) return [text];
  const pattern = new RegExp(`(?<![a-zA-Z](?=[a-zA-Z]))(${words.join("|").replaceAll(".", "\\.")})`);
  return text.split(pattern).map((part, at) => (at % 2 === 1 ? element("mark", {}, [part]) : part));
}

function resultItem(section, root) {
  const { id, place, terms } = section;
  const link = element("a", { href: root + id }, [
    element("strong", {}, highlighted(place, terms)),
    element("span", {}, highlighted(excerptOf(section), terms)),
  ]);
  return element("li", {}, [link]);
}

/** The dialog's data attributes give the site's root, the page's language and the messages. */
export function setUpSearch(dialog, button) {
  const { root, language, loading, loadFailed, nothingFound } = dialog.dataset;
  const input = dialog.querySelector("input");
  const list = dialog.querySelector("ol");
  const status = dialog.querySelector("[role=status]");
  let index;
  let indexLoaded;

  function showResults() {
    if (index === undefined) return;
    const sections = findSections(index, input.value, language);
    list.replaceChildren(...sections.map((section) => resultItem(section, root)));
    list.scrollTop = 0;
    status.textContent = sections.length === 0 && input.value.trim() !== "" ? nothingFound : "";
  }

  function open() {
    dialog.showModal();
    input.select();
    indexLoaded ??= load();
  }

  async function openFirstResult() {
    await indexLoaded;
    if (dialog.open) list.querySelector("a")?.click();
  }

  async function load() {
    status.textContent = loading;
    index = await loadIndex(root).catch(() => undefined);
    if (index === undefined) status.textContent = loadFailed;
    showResults();
  }

  function onDialogKey(event) {
    // An input method uses these keys to choose its characters.
    if (event.isComposing) return;
    const stops = [input, ...list.querySelectorAll("a")];
    const at = stops.indexOf(document.activeElement);
    if (event.key === "ArrowDown") stops[at + 1]?.focus();
    else if (event.key === "ArrowUp") stops[at - 1]?.focus();
    else if (event.key === "Enter" && at === 0) void openFirstResult();
    else if (event.key === "Escape") dialog.close();
    else {
      const isTyping =
        at > 0 && (event.key.length === 1 || event.key === "Backspace") && !event.ctrlKey && !event.metaKey;
      if (isTyping) input.focus();
      return;
    }
    event.preventDefault();
  }

  button.addEventListener("click", open);
  input.addEventListener("input", showResults);
  dialog.addEventListener("keydown", onDialogKey);
  dialog.addEventListener("click", ({ target }) => {
    if (target === dialog || target.closest("a, button") !== null) dialog.close();
  });
  document.addEventListener("keydown", (event) => {
    const isShortcut = event.key === "/" || (event.key === "k" && (event.ctrlKey || event.metaKey));
    if (!isShortcut || dialog.open) return;
    event.preventDefault();
    open();
  });
}
