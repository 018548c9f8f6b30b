// One Chromium with one page, and what every step needs of it.

import assert from "node:assert/strict";
import axe from "axe-core";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";

/** A bound for conditions, not a target: test machines are busy. */
export const LIMIT_MS = 30_000;
export const LAPTOP = { width: 1360, height: 800 };
export const PHONE = { width: 375, height: 740 };

/** Tolerated in the lab: it polls a shard that is still starting, and allows a read one second. */
const LAB_POLL =
  /status of (404|50[34]) .*\/v1\/lab-\w+\/probe\?|status of 404 .*\/cluster\/shards\//;

let browser: Browser | undefined;
let page: Page | undefined;
let errors: string[] = [];
export const requested = new Set<string>();

export async function launch(options: { path: string; flags: string[] }): Promise<void> {
  browser = await chromium.launch({
    executablePath: options.path,
    args: ["--disable-gpu", "--disable-quic", ...options.flags],
  });
  page = await browser.newPage({ viewport: LAPTOP, colorScheme: "light" });
  page.setDefaultTimeout(LIMIT_MS);
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("request", (request) => requested.add(new URL(request.url()).hostname));
  page.on("console", (message) => {
    const text = `${message.text()} ${message.location().url}`;
    if (current().url().endsWith("#/lab") && LAB_POLL.test(text)) return;
    if (message.type() === "error" || message.type() === "warning") errors.push(text);
  });
}

export async function close(): Promise<void> {
  await browser?.close();
}

/** Ends Chromium as a crash does, so that no page can say goodbye. */
export async function kill(): Promise<void> {
  assert(browser, "the browser has not been launched");
  const session = await browser.newBrowserCDPSession();
  const { processInfo } = await session.send("SystemInfo.getProcessInfo");
  const pid = processInfo.find(({ type }) => type === "browser")?.id;
  assert(pid, "Chromium does not name its process");
  process.kill(-pid, "SIGKILL"); // Playwright starts it as the leader of a process group.
}

export function current(): Page {
  assert(page, "the browser has not been launched");
  return page;
}

/** Chromium logs every request that fails, also to a node that a test has killed. */
export function takeErrors(allowsFailedRequests: boolean): string[] {
  const taken = errors.filter(
    (text) =>
      !(allowsFailedRequests && /^Failed to load resource|blocked by CORS policy/.test(text)),
  );
  errors = [];
  return taken;
}

/** Returns when the page has drawn the new address. */
export async function show(view: string): Promise<void> {
  await current().evaluate(async (hash) => {
    const changed = new Promise((resolve) =>
      addEventListener("hashchange", resolve, { once: true }),
    );
    const before = location.href;
    location.assign(hash);
    if (location.href !== before) await changed;
    await new Promise((resolve) => setTimeout(resolve));
  }, `#/${view}`);
}

export function card(title: string): Locator {
  const heading = current().getByRole("heading", { name: title, exact: true, level: 2 });
  return current().locator(".card").filter({ has: heading });
}

export function button(name: string, within: Locator | Page = current()): Locator {
  return within.getByRole("button", { name, exact: true });
}

export async function choose(label: string, value: string, within: Locator | Page = current()) {
  await within.getByRole("combobox", { name: label, exact: true }).selectOption({ label: value });
}

/** Waits until an element of `where` has the text. */
export async function sees(where: Locator | string, text: string | RegExp): Promise<void> {
  const locator = typeof where === "string" ? current().locator(where) : where;
  try {
    await locator.filter({ hasText: text }).first().waitFor();
  } catch {
    assert.fail(`no ${text} in ${locator}: ${await locator.allTextContents()}`);
  }
}

/** Fills and submits the open dialog. */
export async function submit(action: string, fields: Record<string, string> = {}): Promise<void> {
  const dialog = current().getByRole("dialog");
  for (const [name, text] of Object.entries(fields)) {
    await dialog.getByRole("textbox", { name }).fill(text);
  }
  await button(action, dialog).click();
}

export async function save(action: string, fields?: Record<string, string>): Promise<void> {
  await submit(action, fields);
  await current().locator("dialog").waitFor({ state: "detached" });
}

/** No serious or critical finding of axe; `rules` limits it to some. */
export async function isAccessible(rules?: string[]): Promise<void> {
  if (!(await current().evaluate(() => "axe" in window))) await current().evaluate(axe.source);
  const findings = await current().evaluate(async (runOnly) => {
    const injected = (window as unknown as { axe: typeof axe }).axe;
    const options = { preload: false, resultTypes: ["violations" as const] };
    const { violations } = await injected.run(runOnly ? { ...options, runOnly } : options);
    return violations
      .filter(({ impact }) => impact === "serious" || impact === "critical")
      .map(({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`);
  }, rules);
  assert.deepEqual(findings, [], current().url());
}

export async function fitsItsWidth(): Promise<void> {
  await current().waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
}
