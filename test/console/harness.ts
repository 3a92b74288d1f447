import { mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type { AxeResults } from "axe-core";
import { chromium, type Browser, type Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import { adminOf, type Admin } from "../../src/admin/admin.ts";
import { parseBootstrap } from "../../src/cli/connection/bootstrap.ts";
import { securityOf } from "../../src/cli/connection/client-security.ts";
import { realHost } from "../../src/host/real/host.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { freePlace, up, type Ready } from "../support/clusters/local-cluster.ts";
import { layoutProblems, recordCanvasTexts } from "./text-layout.ts";

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const SCREENSHOTS = process.env["SCREENSHOTS"];

export function launchBrowser(): Promise<Browser> {
  return chromium.launch({
    executablePath: process.env["CHROMIUM"] ?? "/usr/bin/chromium",
    // Scrollbars take room from the tables.
    ignoreDefaultArgs: ["--hide-scrollbars"],
  });
}

/** Opens a page for the current test, which fails if a script throws or the content security policy is violated. */
export async function openPage(browser: Browser, url: string, locale = "en-US"): Promise<Page> {
  const context = await browser.newContext({
    baseURL: url,
    locale,
    // In UTC, a time that has lost its zone would still be right.
    timezoneId: "Asia/Shanghai",
    viewport: { width: 1366, height: 768 },
    reducedMotion: "reduce",
  });
  context.setDefaultTimeout(20_000);
  await recordCanvasTexts(context);
  const page = await context.newPage();
  const errors: string[] = [];
  page.on("pageerror", (error) => errors.push(error.stack ?? error.message));
  page.on("console", (message) => {
    if (message.type() === "error" && !message.text().startsWith("Failed to load resource"))
      errors.push(message.text());
  });
  onTestFinished(async () => {
    await context.close();
    expect(errors).toEqual([]);
  });
  await page.goto(url);
  return page;
}

export interface ConsoleUnderTest {
  readonly url: string;
  readonly ready: Ready;
  readonly directory: string;
  readonly browser: Browser;
  /** Sets up and checks state without going through the console. */
  readonly admin: Admin;
  open(path: string): Promise<Page>;
}

/** Runs `odradek up` and a browser for the tests of one file. The fields are set once the tests run. */
export function useConsole(flags: readonly string[] = []): ConsoleUnderTest {
  const subject = { open: (path) => openPage(subject.browser, subject.url + path) } as ConsoleUnderTest;
  const cleanups: (() => unknown)[] = [];
  beforeAll(async () => {
    const place = await freePlace();
    cleanups.push(() => place.remove());
    const browser = await launchBrowser();
    cleanups.push(() => browser.close());
    const running = await up({ ...place, flags: [...place.flags, "--console-port", "0", ...flags] });
    cleanups.push(async () => {
      running.process.child.kill("SIGTERM");
      await running.process.ended();
    });
    const { ready } = running;
    const host = realHost({ logLevel: "silent" });
    const bootstrap = parseBootstrap(ready.kafka.join(), "kafka");
    const commandConfig = flags.includes("--secure") ? join(place.directory, "clients/admin.properties") : undefined;
    const client = new KafkaClient({
      host,
      bootstrap,
      security: await securityOf({ commandConfig }, { host, err: () => undefined }),
      clientId: "test",
      requestTimeoutMs: 15_000,
      random: host.random,
    });
    cleanups.push(() => client.close());
    Object.assign(subject, {
      url: ready.console,
      ready,
      directory: place.directory,
      browser,
      admin: adminOf(client, 15_000),
    });
  });
  afterAll(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });
  return subject;
}

/** Fails if axe-core finds a serious or critical problem in what the page shows now. */
export async function expectNoAxeViolations(page: Page): Promise<void> {
  await page.evaluate(AXE);
  const { violations } = await page.evaluate<AxeResults>('axe.run({ resultTypes: ["violations"], preload: false })');
  const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
  expect(
    serious.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => `${id}: ${html}: ${failureSummary}`)),
  ).toEqual([]);
}

/** Also fails if text is unreadable. */
export async function expectAccessible(page: Page): Promise<void> {
  await expectNoAxeViolations(page);
  await expectReadable(page);
}

/** In both languages. No text may overlap, tables and their headers must be whole, and a cell is cut only for lack of room. */
export async function expectReadable(page: Page): Promise<void> {
  const parts = page.locator("[role=table], [role=columnheader]");
  // The sign-in page has no switches.
  const languages = (await page.locator(".sidebar-tools").count()) === 0 ? 1 : 2;
  for (let language = 0; language < languages; language++) {
    const clipped = await parts.evaluateAll((all) =>
      all
        .filter((part) => part.scrollWidth > part.clientWidth)
        .map(
          (part) => `${part.ariaLabel ?? part.textContent} needs ${part.scrollWidth} px, and has ${part.clientWidth}`,
        ),
    );
    expect.soft([...clipped, ...(await layoutProblems(page))]).toEqual([]);
    if (languages > 1) await switchThemeAndLanguage(page);
  }
}

/** A new controller announces the live brokers before the new leaders, so a sample may see the partitions offline. */
export async function expectFailoverInTimeline(page: Page, broker: number): Promise<void> {
  const event = (text: string) => page.getByRole("list", { name: "Timeline" }).getByText(text);
  const moved = event(`moved from broker ${broker}`);
  await moved
    .or(event(`of broker ${broker} went offline`))
    .first()
    .waitFor({ timeout: 40_000 });
  await moved.or(event("came online on broker")).first().waitFor();
}

/** Uses the sidebar's switches, which also work behind a dialog this way. */
export async function switchThemeAndLanguage(page: Page): Promise<void> {
  for (const at of [0, -1]) await page.locator(".sidebar-tools > button").nth(at).dispatchEvent("click");
}

/** If SCREENSHOTS names a directory, saves the page there: light in English, and dark in Chinese. */
export async function screenshot(page: Page, name: string): Promise<void> {
  if (SCREENSHOTS === undefined) return;
  mkdirSync(SCREENSHOTS, { recursive: true });
  for (const variant of ["light-en", "dark-zh"]) {
    await page.screenshot({ path: join(SCREENSHOTS, `${name}-${variant}.png`), fullPage: true });
    await switchThemeAndLanguage(page);
  }
}
