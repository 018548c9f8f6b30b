// Every view in both themes and at both widths, the keyboard, and the states of the page.

import assert from "node:assert/strict";
import {
  button,
  card,
  choose,
  current,
  fitsItsWidth,
  isAccessible,
  LAPTOP,
  LIMIT_MS,
  PHONE,
  requested,
  save,
  sees,
  show,
  submit,
} from "./browser";

export async function open(url: string): Promise<void> {
  await current().goto("about:blank");
  await current().goto(url);
}

/** Shows a view, and waits for a text in it. */
export async function look({
  view,
  text,
  where = "main",
}: {
  view?: string;
  text: string;
  where?: string;
}) {
  if (view !== undefined) await show(view);
  await sees(where, new RegExp(text));
}

/** With `error`, the change is refused with that text. `warning` is shown before it is saved. */
export async function setEviction(step: {
  keyspace: string;
  quota: string;
  policy: string;
  error?: string;
  warning?: string;
}): Promise<void> {
  await show("usage");
  await button(`Edit ${step.keyspace}`).click();
  await choose("Eviction policy", step.policy, current().getByRole("dialog"));
  if (step.warning !== undefined) {
    await current().getByRole("textbox", { name: "Quota" }).fill(step.quota);
    await sees("dialog .notice", new RegExp(step.warning));
  }
  if (step.error === undefined) return save("Save", { Quota: step.quota });
  await submit("Save", { Quota: step.quota });
  await sees("dialog [role=alert]", step.error);
  await button("Cancel").click();
}

export async function audit(inBothThemes: boolean): Promise<void> {
  await isAccessible();
  if (inBothThemes) {
    await button("Use the dark theme").click();
    await isAccessible(["color-contrast"]);
    await button("Use the light theme").click();
  }
  await current().setViewportSize(PHONE);
  await fitsItsWidth();
  await current().setViewportSize(LAPTOP);
}

/** On a phone, the texts of the tabs have room between them, even in a wide font. */
export async function tabsAreApart(): Promise<void> {
  await current().setViewportSize(PHONE);
  const touching = await current().evaluate(() => {
    const nav = document.querySelector("nav");
    nav?.style.setProperty("letter-spacing", "1.5px");
    const boxes = [...(nav?.children ?? [])].map((tab) => {
      const range = document.createRange();
      range.selectNodeContents(tab);
      return range.getBoundingClientRect();
    });
    nav?.style.removeProperty("letter-spacing");
    return boxes.filter((box, i) => {
      const before = boxes[i - 1];
      return box.right > innerWidth || (before?.top === box.top && box.left - before.right < 7);
    }).length;
  });
  assert.equal(touching, 0);
  await current().setViewportSize(LAPTOP);
}

export function hostsRequested(): string[] {
  return [...requested].sort();
}

export async function locate(key: string): Promise<string[]> {
  await current().getByLabel("Where does a key live?").fill(key);
  await sees(".ring", "has this key");
  return current().locator(".locate dd").allTextContents();
}

/** The number of cells of a kind in the matrix of nodes by shards. */
export async function cells({ kind, count }: { kind: string; count: number }): Promise<void> {
  await current().waitForFunction(
    ([selector, wanted]) => document.querySelectorAll(selector).length === wanted,
    [`.matrix .cell.${kind}`, count] as const,
  );
}

export async function tabTo(name: string): Promise<void> {
  const focused = () =>
    current().evaluate(() => {
      const element = document.activeElement;
      if (element?.matches(".link, [type=range]")) return element.getAttribute("aria-label");
      return (element?.closest("label")?.firstChild ?? element)?.textContent;
    });
  for (let i = 0; i < 60 && !(await focused())?.startsWith(name); i++) {
    await current().keyboard.press("Tab");
  }
  assert((await focused())?.startsWith(name), `Tab does not reach ${name}`);
}

/** From the top of a fresh page to a new value for `key`, without the mouse. */
export async function editByKeyboard({ key, value }: { key: string; value: string }) {
  const { keyboard } = current();
  await sees("main", "Healthy");
  await tabTo("Keys");
  await keyboard.press("Enter");
  await sees(".keys", /./);
  await tabTo("Prefix or pattern");
  await keyboard.type(`${key}\n`);
  await sees(".keys li:only-child", key);
  await tabTo(key);
  await keyboard.press("Enter");
  await sees(".value-box", /./);
  await tabTo("Edit value");
  await keyboard.press("Enter");
  await current().locator("dialog textarea:focus").waitFor();
  await isAccessible();
  await keyboard.press("Escape");
  await current().locator("dialog").waitFor({ state: "detached" });
  await keyboard.press("Enter"); // The focus is back on the button.
  await current().locator("dialog textarea:focus").waitFor();
  await keyboard.press("Control+a");
  await keyboard.type(value);
  await tabTo("Save");
  await keyboard.press("Enter");
  await sees(".value-box", value);
}

/** From "New key" to "Delete key" of the selected key, past the list of keys. */
export async function skipsToKey(): Promise<void> {
  const { keyboard } = current();
  await current().getByRole("button", { name: "New key" }).focus();
  await keyboard.press("Tab");
  await sees(":focus", "Skip to the key");
  await keyboard.press("Enter");
  await sees(".detail:focus", "Delete key");
}

export async function seeFrom(node: number): Promise<void> {
  await choose("Seen from", `Node ${node}`);
}

export async function everyNodeAnswers(count: number): Promise<void> {
  await show("overview");
  const rows = card("Nodes").locator("tbody tr").filter({ hasText: "MiB" });
  await rows.nth(count - 1).waitFor();
}

/** Turns the pages of Activity, again and again, until a line matches. */
export async function activityHas(pattern: string): Promise<void> {
  await show("overview");
  const activity = card("Activity");
  const seen = new Set<string>();
  let direction = "Next";
  for (const end = Date.now() + LIMIT_MS; Date.now() < end; await current().waitForTimeout(100)) {
    for (const line of await activity.locator(".event span").allTextContents()) seen.add(line);
    if ([...seen].some((line) => new RegExp(pattern).test(line))) return;
    const turn = button(direction, activity);
    if ((await turn.count()) === 0) continue;
    if (await turn.isDisabled()) direction = direction === "Next" ? "Previous" : "Next";
    else await turn.dispatchEvent("click");
  }
  assert.fail(`no ${pattern} in ${[...seen].join("; ")}`);
}

export async function screenshot(options: {
  path: string;
  phone?: boolean;
  dark?: boolean;
  whole?: boolean;
}) {
  await current().setViewportSize(options.phone ? PHONE : LAPTOP);
  const toggle = button(`Use the ${options.dark ? "dark" : "light"} theme`);
  if (await toggle.isVisible()) await toggle.dispatchEvent("click"); // Also behind a dialog.
  await current().mouse.move(0, 0);
  await fitsItsWidth();
  await current().screenshot({
    path: options.path,
    fullPage: options.whole ?? true,
    animations: "disabled",
  });
}

export async function press(name: string): Promise<void> {
  await button(name).click();
}

/** From now on /status has this answer: for states that pass too soon to be seen. */
export async function pretend(status: object): Promise<void> {
  await current().route("**/status", async (route) => {
    await route.fulfill({ json: status });
  });
}

export async function stopPretending(): Promise<void> {
  await current().unroute("**/status");
}

/** On a phone, the button is large enough for a finger, and shows without scrolling sideways. */
export async function isInReachOnPhone(name: string): Promise<void> {
  await current().setViewportSize(PHONE);
  const box = await button(name).boundingBox();
  await current().setViewportSize(LAPTOP);
  assert(box && box.x + box.width <= PHONE.width && box.height >= 44, JSON.stringify(box));
}

type Recorder = { claims: Set<string>; note: () => void };

/** From now on, notes each headline that the page shows, and each failover that it advises. */
export async function recordClaims(): Promise<void> {
  await current().evaluate(() => {
    const claims = new Set<string>();
    const note = () => {
      claims.add(document.querySelector(".tools .badge")?.textContent ?? "");
      const text = document.querySelector("main")?.textContent ?? "";
      for (const [advice] of text.matchAll(/recover zone (east|west)/g)) claims.add(advice);
    };
    Object.assign(window, { claims, note } satisfies Recorder);
    new MutationObserver(note).observe(document.body, {
      childList: true,
      characterData: true,
      subtree: true,
    });
  });
}

/** What was noted since the last call, and what the page shows now. */
export function takeClaims(): Promise<string[]> {
  return current().evaluate(() => {
    const { claims, note } = window as unknown as Recorder;
    note();
    const taken = [...claims];
    claims.clear();
    return taken;
  });
}
