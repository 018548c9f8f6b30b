// The key browser.

import assert from "node:assert/strict";
import { button, card, choose, current, save, sees, show, submit } from "./browser";

async function search(text: string): Promise<void> {
  await current().getByLabel("Prefix or pattern").fill(text);
  await button("Search").click();
}

/** The texts of `selector` on every page of the pager in `within`. */
async function allPages(within: string, selector: string): Promise<string[]> {
  const items = current().locator(`${within} ${selector}`);
  const next = button("Next", current().locator(within));
  const all: string[] = [];
  for (;;) {
    await items.first().waitFor();
    await current().getByText("Searching…").waitFor({ state: "detached" });
    const texts = await items.allTextContents();
    all.push(...texts);
    if ((await next.count()) === 0 || (await next.isDisabled())) return all;
    await next.click();
    await current().waitForFunction(
      ([where, old]) => document.querySelector(where)?.textContent !== old,
      [`${within} ${selector}`, texts[0]] as const,
    );
  }
}

export async function findAll(pattern: string): Promise<string[]> {
  await show("keys");
  await search("no such key");
  await sees(".search", "No key matches");
  await search(pattern);
  return allPages(".search", ".keys .data");
}

/** Follows the prefixes `steps` from the root, and returns the rows of the list. */
export async function browse(steps: string[]): Promise<string[]> {
  await show("keys");
  await button("Refresh").click();
  for (const step of steps) {
    await current().locator(".keys .prefix").getByText(step, { exact: true }).click();
    await current().waitForFunction(
      (wanted) => document.querySelector<HTMLInputElement>(".search input")?.value === wanted,
      step.replace(/[*?[]/g, "\\$&"),
    );
  }
  return allPages(".search", ".keys a");
}

async function select(key: string, keyspace = "default"): Promise<void> {
  await show(`keys?${new URLSearchParams({ keyspace, key })}`);
  await sees(".detail h2", key);
}

export async function readElements(key: string): Promise<string[]> {
  await select(key);
  return allPages(".detail", "tbody td:first-child .data");
}

export async function readString(key: string): Promise<string> {
  await select(key);
  return (await allPages(".detail", ".value-box pre")).join("");
}

interface Change {
  key: string;
  keyspace?: string;
  /** The button that opens the dialog, and the one that submits it. */
  opens: string;
  action: string;
  fields?: Record<string, string>;
  error?: string;
}

export async function openDialog({ key, keyspace, opens }: Change) {
  await select(key, keyspace);
  await button(opens).click();
  await current().getByRole("dialog").waitFor();
}

export async function change(step: Change) {
  await openDialog(step);
  return submitDialog(step);
}

export async function submitDialog({ action, fields, error }: Change) {
  if (error === undefined) return save(action, fields);
  await submit(action, fields);
  await sees("dialog [role=alert]", error);
  return button("Cancel").click();
}

export async function create({ type, fields }: { type: string; fields: Record<string, string> }) {
  await button("New key").click();
  await choose("Type", type, current().getByRole("dialog"));
  await save("Create", fields);
  await sees(".detail .facts", type);
}

/** `markup` is the name of a key, its value, and a field of the hash `hash`. */
export async function markupStaysText({ markup, hash }: { markup: string; hash: string }) {
  await show("keys");
  await search(markup.slice(0, 4));
  await current().locator(".keys a").filter({ hasText: markup }).click();
  await sees(".value-box", markup);
  await sees(card("Replicas").locator("pre"), markup);
  assert.equal(await current().locator("main img, main script").count(), 0);
  await select(hash);
  await sees(".elements", markup);
  assert.equal(await current().locator("main img, main script").count(), 0);
  assert.equal(await current().title(), "Keys · Quorate");
}

/** Even a bug in a view could not turn text into elements. */
export function policyRefusesMarkup(): Promise<string> {
  return current().evaluate(() => {
    try {
      document.createElement("div").innerHTML = "<b>";
      return "accepted";
    } catch (error) {
      return (error as Error).name;
    }
  });
}

export async function findElements({
  key,
  text,
}: {
  key: string;
  text: string;
}): Promise<string[]> {
  await select(key);
  await current().getByRole("textbox", { name: /^Find/ }).fill(text);
  const answered = current().waitForResponse(
    (one) => one.request().postData()?.includes("MATCH") ?? false,
  );
  await button("Find").click();
  await answered;
  return allPages(".detail", "tbody td:first-child .data");
}

/** Types at the start of the open dialog's value. Returns how often a large value was decoded. */
export async function conversionsWhileTyping(text: string): Promise<number> {
  await current().locator("dialog textarea").press("Control+Home");
  await current().evaluate(() => {
    const decode = window.atob.bind(window);
    document.body.dataset.conversions = "";
    window.atob = (data) => {
      if (data.length > 50_000) document.body.dataset.conversions += ".";
      return decode(data);
    };
  });
  await current().keyboard.type(text);
  return current().evaluate(() => document.body.dataset.conversions?.length ?? -1);
}
