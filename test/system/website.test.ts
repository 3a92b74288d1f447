// @tier release
import { appendFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { expectNoAxeViolations, launchBrowser } from "../console/harness.ts";
import { copyCheckout } from "../support/harness/checkout.ts";
import { anchorsOf, linksOf } from "../support/harness/links.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

const BUILD_TIMEOUT_MS = 300_000;
/** The test responds to these requests itself. */
const SUB_PATH = "http://localhost/some/project/";
const ODD_TEXT = "Give <id> or {{ name }}, {% raw %} or <script>alert(1)</script> as it is.";

const checkout = temporaryDirectory();
const site = join(checkout.path, "dist/website");
const roots = { "file://": `${pathToFileURL(site).href}/`, "a sub-path": SUB_PATH };
const read = (path: string): string => readFileSync(join(checkout.path, path), "utf8");
const filesIn = (folder: string, extension: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((path) => path.endsWith(extension));
let browser: Browser;

// The copy has no node_modules, as in the workflow.
beforeAll(async () => {
  await copyCheckout(checkout.path);
  writeFileSync(
    join(checkout.path, "docs/operate", "odd.md"),
    `# A <new> page\n\n${ODD_TEXT}\n\n<div>\n\n<!-- unseen -->\n`,
  );
  appendFileSync(join(checkout.path, "docs/README.md"), "\n## A new task\n\n- [Odd](operate/odd.md)\n");
  const built = await run("npm", ["run", "website"], { cwd: checkout.path, timeoutMs: BUILD_TIMEOUT_MS });
  if (built.code !== 0) throw new Error(`The build failed:\n${built.stdout}${built.stderr}`);
  browser = await launchBrowser();
}, 2 * BUILD_TIMEOUT_MS);

afterAll(async () => {
  await browser?.close();
  checkout.remove();
});

/** Blocks every request outside the site. The test fails if there is one, or if a file is missing or a script throws. */
async function open(
  path: string,
  { root = roots["file://"], width = 1280, colorScheme = "light" } = {},
): Promise<Page> {
  const context = await browser.newContext({ viewport: { width, height: 800 }, colorScheme });
  context.setDefaultTimeout(20_000);
  const problems: string[] = [];
  await context.route(
    ({ href }) => !href.startsWith(root),
    (route) => {
      problems.push(`requested ${route.request().url()}`);
      return route.abort();
    },
  );
  await context.route(`${SUB_PATH}**`, (route) =>
    route.fulfill({ path: join(site, route.request().url().slice(SUB_PATH.length)) }),
  );
  const page = await context.newPage();
  page.on("pageerror", (error) => problems.push(error.message));
  page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
  onTestFinished(async () => {
    await context.close();
    expect(problems).toEqual([]);
  });
  await page.goto(root + path);
  return page;
}

async function search(page: Page, query: string): Promise<void> {
  await page.locator(".search-button").click();
  await page.getByRole("searchbox").fill(query);
  await page.locator(".search li").first().waitFor();
}

describe.each(Object.keys(roots))("from %s", (place) => {
  test.each([
    ["stuck consumer", "index.html", "docs/develop/troubleshooting-applications.html"],
    ["lost a server", "docs/start/quick-start.html", "docs/operate/servers-and-disks.html"],
    ["备份", "index.html", "docs/zh/operate/backup.html"],
    ["服务器坏了怎么办", "index.zh.html", "docs/zh/operate/servers-and-disks.html"],
    ["手动搭建集群", "index.zh.html", "docs/zh/operate/servers.html"],
    ["告警", "index.zh.html", "docs/operate/alerts.html"],
    ["kuberntes", "docs/index.html", "docs/operate/kubernetes.html"],
  ])("the first result for %j on %s is %s", async (query, start, expected) => {
    const page = await open(start, { root: roots[place] });
    await search(page, query);
    await Promise.all([page.waitForEvent("load"), page.keyboard.press("Enter")]);
    expect(page.url().split("#")[0]).toBe(roots[place] + expected);
  });

  test("a diagram is drawn, and the console's font is loaded", async () => {
    const page = await open("ARCHITECTURE.html", { root: roots[place] });
    const label = page.locator(".diagram svg").getByText("The engine");
    expect((await label.boundingBox()).width).toBeGreaterThan(50);
    const loaded = await page.evaluate(async () =>
      [...(await document.fonts.ready)].filter(({ status }) => status === "loaded").map(({ family }) => family),
    );
    expect(loaded.join()).toContain("IBM Plex Sans");
  });
});

test.each([
  ["NotEnoughReplicasException", "index.html", "docs/operate/servers-and-disks.html#when-a-disk-is-full"],
  ["RecordTooLargeException", "index.html", "docs/operate/troubleshooting.html#producers"],
  ["under-replicated partitions", "index.html", "docs/operate/alerts.html#odradekpartitionsunderreplicated"],
  ["odradek restore", "index.html", "docs/reference/commands.html#odradek-restore"],
  ["has no cluster", "index.html", "docs/operate/servers-and-disks.html#zookeepers-data-is-lost"],
  ["--lost", "index.html", "docs/reference/commands.html#row---lost"],
  ["服务器丢失", "index.zh.html", "docs/zh/operate/servers-and-disks.html"],
  ["节点挂了", "index.zh.html", "docs/zh/operate/servers-and-disks.html"],
  ["node crashed", "index.html", "docs/operate/servers-and-disks.html"],
  ["crashed node", "index.html", "docs/operate/servers-and-disks.html"],
  ["三台服务器丢失一台", "index.zh.html", "docs/zh/operate/servers-and-disks.html"],
  ["two servers lost", "index.html", "docs/operate/servers-and-disks.html#two-of-three-servers-are-lost"],
  ["两台服务器丢失", "index.zh.html", `docs/zh/operate/servers-and-disks.html#${encodeURI("三台服务器丢失了两台")}`],
  ["磁盘满了", "index.zh.html", `docs/zh/operate/servers-and-disks.html#${encodeURI("磁盘满了")}`],
])("%j, typed on %s before the index has loaded, leads to %s", async (query, start, expected) => {
  const page = await open(start);
  await page.keyboard.press("/");
  await page.keyboard.insertText(query);
  await page.keyboard.press("Enter");
  await page.waitForURL(roots["file://"] + expected);
  expect(await page.locator("h1").count()).toBe(1);
});

test("a search for an error code leads to its row, and one for nonsense says so", async () => {
  const page = await open("index.html");
  await search(page, "ERR_OTHER_CLUSTER");
  await page.locator(".search li a").first().click();
  expect(await page.locator("tr:target td").first().textContent()).toBe("ERR_OTHER_CLUSTER");
  await page.waitForLoadState();
  await page.keyboard.press("/");
  await page.getByRole("searchbox").fill("(qqqqqqzz[*");
  await page.getByText("No page has these words.").waitFor();
});

test("every link and anchor leads somewhere, every heading has GitHub's anchor, and every page fits a phone", async () => {
  const page = await open("index.html", { width: 390 });
  const found = new Map();
  for (const path of filesIn(site, ".html")) {
    await page.goto(roots["file://"] + path);
    const contents = await page.evaluate(() => ({
      ids: [...document.querySelectorAll("[id]")].map(({ id }) => id),
      links: [...document.querySelectorAll("a[href], img")].map((one) => one.href ?? one.src),
      diagrams: document.querySelectorAll(".diagram > svg").length,
      isTooWide: document.documentElement.scrollWidth > innerWidth,
    }));
    found.set(join(site, path), contents);
  }
  const isBroken = (link: string): boolean => {
    const [path, anchor] = [fileURLToPath(link), decodeURIComponent(new URL(link).hash.slice(1))];
    return anchor === "" ? !existsSync(path) : found.get(path)?.ids.includes(anchor) !== true;
  };
  const links = new Set([...found.values()].flatMap((one) => one.links).filter((link) => link.startsWith("file:")));
  expect([...links].filter((link) => !link.startsWith(roots["file://"]) || isBroken(link))).toEqual([]);

  const manual = filesIn(join(checkout.path, "docs"), ".md").map((path) => `docs/${path}`);
  const sources = [...manual, ...readdirSync(checkout.path).filter((name) => name.endsWith(".md"))];
  for (const source of sources) {
    const { ids, diagrams, isTooWide } = found.get(
      join(site, source.replace("README", "index").replace(".md", ".html")),
    );
    expect
      .soft(
        anchorsOf(read(source)).filter((anchor) => !ids.includes(anchor)),
        source,
      )
      .toEqual([]);
    expect.soft(diagrams, source).toBe(read(source).split("```mermaid").length - 1);
    expect.soft(isTooWide, source).toBe(false);
  }
}, 300_000);

test("the sidebar has every page that the manual's index lists", async () => {
  const page = await open("index.zh.html");
  const shown = await page
    .locator(".sidebar nav a")
    .evaluateAll((links) => links.map((link) => link.getAttribute("href")));
  const listed = linksOf("docs/README.md", read("docs/README.md")).filter((target) => !target.includes("README"));
  expect(shown).toEqual(expect.arrayContaining(listed.map((target) => target.replace(".md", ".html"))));
  expect(await page.locator(".sidebar summary").allTextContents()).toContain("A new task");
});

test.each([1280, 390])("at %i pixels, the row of a config key is in view, and whole", async (width) => {
  const page = await open("docs/reference/config.html#row-mininsyncreplicas", { width });
  const { x, y, width: rowWidth } = await page.locator("tr:target").boundingBox();
  expect(x + rowWidth).toBeLessThan(width);
  expect(y).toBeGreaterThanOrEqual(0);
  expect(y).toBeLessThan(400);
});

test("text that looks like a tag or a template stays text, on its page and in the results", async () => {
  const page = await open("docs/operate/odd.html");
  expect(await page.title()).toBe("A <new> page · Odradek");
  expect((await page.locator("article").innerText()).split(/\n+/)).toEqual(["A <new> page", ODD_TEXT, "<div>"]);
  await search(page, "new page raw script");
  expect(await page.locator(".search li span").first().textContent()).toBe(ODD_TEXT);
});

test("on a phone, the menu leads to a page's translation, and the theme lasts", async () => {
  const page = await open("docs/operate/backup.html", { width: 390 });
  await page.getByRole("button", { name: "Menu" }).click();
  await page.getByRole("button", { name: "light and dark" }).click();
  await Promise.all([page.waitForEvent("load"), page.getByRole("link", { name: "中文" }).click()]);
  expect(page.url()).toBe(`${roots["file://"]}docs/zh/operate/backup.html`);
  expect(await page.evaluate(() => getComputedStyle(document.body).colorScheme)).toBe("dark");
});

test.each([
  ["index.html", "light", 1280],
  ["index.zh.html", "dark", 390],
  ["docs/operate/servers-and-disks.html", "dark", 1280],
  ["docs/zh/start/quick-start.html", "light", 390],
])("%s and its search are accessible, %s at %i pixels", async (path, colorScheme, width) => {
  const page = await open(path, { colorScheme, width });
  await expectNoAxeViolations(page);
  await search(page, "backup");
  await expectNoAxeViolations(page);
});
