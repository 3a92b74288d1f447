import { setUpSearch } from "./search.js";
import { stackWideTables } from "./tables.js";

const THEME_KEY = "odradek-manual-theme";
const COPIED_MS = 1500;
const html = document.documentElement;

/** A browser may forbid storage. The theme then lasts for one page. */
function withStorage(work) {
  try {
    return work(localStorage);
  } catch {
    return null;
  }
}

function switchTheme() {
  const shown = html.dataset.theme ?? (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light");
  html.dataset.theme = shown === "dark" ? "light" : "dark";
  withStorage((storage) => storage.setItem(THEME_KEY, html.dataset.theme));
}

function addCopyButton(block, { copy, copied }) {
  const button = Object.assign(document.createElement("button"), { textContent: copy });
  async function copyCode() {
    // With its last line break, a pasted command would run at once.
    await navigator.clipboard.writeText(block.querySelector("code").textContent.trimEnd());
    button.textContent = copied;
    setTimeout(() => (button.textContent = copy), COPIED_MS);
  }
  button.addEventListener("click", () => void copyCode());
  block.append(button);
}

// This runs before the page is drawn, so that it does not flash in the other theme.
const theme = withStorage((storage) => storage.getItem(THEME_KEY));
if (theme !== null) html.dataset.theme = theme;

document.addEventListener("DOMContentLoaded", () => {
  const menu = document.querySelector(".menu-button");
  menu.addEventListener("click", () => (menu.ariaExpanded = String(menu.ariaExpanded !== "true")));
  document.querySelector(".theme-button").addEventListener("click", switchTheme);
  setUpSearch(document.querySelector(".search"), document.querySelector(".search-button"));

  const navigation = document.querySelector(".sidebar nav");
  const current = navigation.querySelector("[open] [aria-current]");
  if (current !== null) navigation.scrollTop = current.offsetTop - navigation.clientHeight / 2;

  const main = document.querySelector("main");
  stackWideTables(main);
  if (navigator.clipboard !== undefined)
    for (const block of main.querySelectorAll(".code")) addCopyButton(block, main.dataset);
});
