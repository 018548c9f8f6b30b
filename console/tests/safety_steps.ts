// Dialogs that stay open while something goes wrong, and the address as the only choice of a target.

import assert from "node:assert/strict";
import { button, choose, current, sees, submit } from "./browser";

function dialog() {
  return current().getByRole("dialog");
}

export async function fill(fields: Record<string, string>): Promise<void> {
  for (const [name, text] of Object.entries(fields)) {
    await dialog().getByRole("textbox", { name }).fill(text);
  }
}

export function field(name: string): Promise<string> {
  return dialog().getByRole("textbox", { name }).inputValue();
}

export async function pick({ label, value }: { label: string; value: string }): Promise<void> {
  await choose(label, value);
}

export async function follow(name: string): Promise<void> {
  await current().getByRole("link", { name, exact: true }).click();
}

export async function toggleEscapes(): Promise<void> {
  await dialog().getByRole("checkbox").click();
}

/** Presses a button of the dialog, and waits for its `error`, or else until the dialog is gone. */
export async function confirm({ action, error }: { action: string; error?: string }) {
  await submit(action);
  if (error === undefined) await dialogCloses();
  else await sees("dialog .notice", new RegExp(error));
}

export async function dialogCloses(): Promise<void> {
  await current().locator("dialog").waitFor({ state: "detached" });
}

export function canSubmit(): Promise<boolean> {
  return dialog().locator("[type=submit]").isEnabled();
}

/**
 * The node carries out the next request whose body has `word`, but its answer is lost. Meanwhile the
 * user tries to cancel.
 */
export async function loseReplyTo(word: string): Promise<void> {
  let isArmed = true;
  await current().route("**/v1/cluster/keyspaces/**", async (route) => {
    if (!isArmed || !route.request().postData()?.includes(word)) return route.fallback();
    isArmed = false;
    await route.fetch();
    await button("Cancel", dialog()).dispatchEvent("click");
    await current().keyboard.press("Escape");
    return route.abort();
  });
}

/** Another administrator's change arrives just before the page's next one. */
export async function patchFirst(settings: object): Promise<void> {
  let isArmed = true;
  await current().route("**/v1/cluster/keyspaces/*", async (route) => {
    if (isArmed && route.request().method() === "PATCH") {
      isArmed = false;
      await route.fetch({ postData: settings });
    }
    return route.fallback();
  });
}

/** Returns once the page has read the selected key's type twice more, and so knows the present one. */
export async function keyIsReadAgain(): Promise<void> {
  for (let i = 0; i < 2; i++) {
    await current().waitForResponse((one) => one.request().postData()?.includes('"PTTL"') ?? false);
  }
}

/** Returns once the page has begun two more requests for `url`, and so has dealt with one. */
export async function asksTwice(url: string): Promise<void> {
  for (let i = 0; i < 2; i++) await current().waitForRequest(url);
}

export async function goBack(): Promise<void> {
  await current().evaluate(() => history.back());
}

/** Opens the address as another tab would, which shares nothing else with this one. */
export async function reopenAsNewTab(): Promise<void> {
  const url = current().url();
  await current().evaluate(() => sessionStorage.clear());
  await current().goto("about:blank");
  await current().goto(url);
}

export async function typeCommand(line: string): Promise<void> {
  const prompt = current().getByRole("textbox", { name: "Command" });
  await prompt.fill(line);
  await button("Run").click();
}

export async function textOf(where: string): Promise<string> {
  return (await current().locator(where).allTextContents()).join(" ");
}

export async function linkTarget(name: string): Promise<string> {
  const target = await current().getByRole("link", { name }).getAttribute("href");
  assert(target);
  return target;
}
