import type { BrowserContext, Page } from "playwright-core";

/** Finds text that a reader cannot read. The functions that are given to Playwright run in the page. */

/** Makes each canvas keep the places of its texts. */
export async function recordCanvasTexts(context: BrowserContext): Promise<void> {
  await context.addInitScript(() => {
    const drawing = CanvasRenderingContext2D.prototype;
    const before = (method, note) => {
      const original = drawing[method];
      drawing[method] = function (...parameters) {
        note(this, ...parameters);
        original.apply(this, parameters);
      };
    };
    before("clearRect", ({ canvas }) => (canvas.texts = []));
    before("fillText", (pen, text, x, y) => {
      const size = pen.measureText(text);
      (pen.canvas.texts ??= []).push({
        text,
        left: x - size.actualBoundingBoxLeft,
        right: x + size.actualBoundingBoxRight,
        top: y - size.actualBoundingBoxAscent,
        bottom: y + size.actualBoundingBoxDescent,
      });
    });
  });
}

export async function layoutProblems(page: Page): Promise<string[]> {
  return [...(await page.evaluate(textLayers)).flatMap(overlaps), ...(await page.evaluate(needlessCuts))];
}

/** The boxes of neighbouring lines may share a few pixels. */
function overlaps(boxes): string[] {
  const shared = (a, b, from, to) => Math.min(a[to], b[to]) - Math.max(a[from], b[from]);
  return boxes.flatMap((a, index) =>
    boxes
      .slice(0, index)
      .filter((b) => a.node === undefined || a.node !== b.node)
      .filter((b) => shared(a, b, "left", "right") > 1 && shared(a, b, "top", "bottom") > 5)
      .map((b) => `"${a.text}" overlaps "${b.text}"`),
  );
}

/** The visible boxes of all text. Whatever is meant to cover other text is a layer of its own. */
function textLayers() {
  const layers = new Map([...document.querySelectorAll("canvas")].map((canvas) => [canvas, canvas.texts ?? []]));
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let node = 0; walker.nextNode(); node++) {
    const { parentElement, data } = walker.currentNode;
    if (data.trim() === "" || !parentElement.checkVisibility({ visibilityProperty: true })) continue;
    const layer = parentElement.closest("dialog, .skip, .toasts, .table-head, main, body");
    const clips = [];
    for (let outer = parentElement; !outer.matches("dialog, body"); outer = outer.parentElement)
      if (getComputedStyle(outer).overflow !== "visible") clips.push(outer.getBoundingClientRect());
    const range = new Range();
    range.selectNode(walker.currentNode);
    if (!layers.has(layer)) layers.set(layer, []);
    for (const whole of range.getClientRects()) {
      const edge = (side, inner) => clips.reduce((at, clip) => inner(at, clip[side]), whole[side]);
      const [left, top] = [edge("left", Math.max), edge("top", Math.max)];
      const [right, bottom] = [edge("right", Math.min), edge("bottom", Math.min)];
      if (left < right && top < bottom)
        layers.get(layer).push({ text: data.slice(0, 40), node, left, right, top, bottom });
    }
  }
  return [...layers.values()];
}

/** Cells that are cut although another column of their table has room to spare. */
function needlessCuts(): string[] {
  const SPARE_PIXELS_MAX = 100;
  const range = new Range();
  const spareIn = (cell) => {
    range.selectNodeContents(cell);
    return cell.clientWidth - range.getBoundingClientRect().width;
  };
  return [...document.querySelectorAll("[role=table]")].flatMap((table) => {
    const rows = [...table.querySelectorAll("[role=row]")].map((row) => [...row.children]);
    const cut = rows.flat().find((cell) => cell.scrollWidth > cell.clientWidth + 1);
    const roomy = rows[0].find((_, column) => rows.every((row) => spareIn(row[column]) > SPARE_PIXELS_MAX));
    return cut && roomy
      ? [`"${cut.textContent.slice(0, 40)}" is cut, but the column "${roomy.textContent}" has room`]
      : [];
  });
}

/** Text that a narrow screen cuts off, or that is reached only by scrolling sideways. A record's data may be cut to a line. */
export function textOffScreen(page: Page): Promise<string[]> {
  return page.evaluate(() => {
    const root = document.querySelector("dialog[open]") ?? document.querySelector("main");
    const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
    const problems = document.documentElement.scrollWidth > innerWidth ? ["the page is too wide"] : [];
    const body = root.querySelector(".dialog-body");
    if (body?.scrollWidth > body?.clientWidth) problems.push("the dialog is too wide");
    const range = new Range();
    while (walker.nextNode()) {
      const { parentElement, data } = walker.currentNode;
      const mayBeCut = parentElement.closest(".table-line, .sr-only, .data-payload-hex, select, textarea") !== null;
      if (data.trim() === "" || mayBeCut || !parentElement.checkVisibility()) continue;
      let [left, right] = [0, innerWidth];
      for (let outer = parentElement; outer !== root; outer = outer.parentElement) {
        if (getComputedStyle(outer).overflowX === "visible") continue;
        const clip = outer.getBoundingClientRect();
        [left, right] = [Math.max(left, clip.left), Math.min(right, clip.right)];
      }
      range.selectNode(walker.currentNode);
      const text = range.getBoundingClientRect();
      if (text.left < left - 1 || text.right > right + 5) problems.push(`"${data.slice(0, 40)}" is cut off`);
    }
    return problems;
  });
}
