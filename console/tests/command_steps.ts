// The command line.

import assert from "node:assert/strict";
import { button, choose, current, save, sees, show } from "./browser";

function prompt() {
  return current().getByRole("textbox", { name: "Command" });
}

async function enter(text: string): Promise<void> {
  await current().getByRole("link", { name: "Commands" }).click();
  await button("Clear").click();
  await current().locator(".exchange").first().waitFor({ state: "detached" });
  await prompt().fill(text);
  await prompt().press("Enter");
}

/** The lines of each reply. With `confirms`, that button of a dialog is pressed first. */
export async function runCommands({ lines, confirms }: { lines: string[]; confirms?: string }) {
  await enter(lines.join("\n"));
  if (confirms !== undefined) await save(confirms);
  const exchanges = current().locator(".exchange");
  await exchanges.nth(lines.length - 1).waitFor();
  await current().locator(".prompt textarea:not([readonly])").waitFor();
  assert.equal(await current().locator("main img, main script").count(), 0);
  return Promise.all((await exchanges.all()).map((one) => one.locator("pre").allTextContents()));
}

/** The text stays in the field, to be corrected. */
export async function refusesCommands({ text, error }: { text: string; error: string }) {
  await enter(text);
  await sees("main [role=alert]", error);
  assert.equal(await prompt().inputValue(), text);
}

export async function recalls(line: string): Promise<void> {
  await prompt().press("ArrowUp");
  await current().waitForFunction(
    (wanted) => document.querySelector("textarea")?.value === wanted,
    line,
  );
}

/** Chooses a keyspace in one view, goes to the overview, and reloads the page there. */
export async function chooseAndLeave({ view, keyspace }: { view: string; keyspace: string }) {
  await show(view);
  await choose("Keyspace", keyspace);
  await current().waitForURL(new RegExp(`keyspace=${keyspace}`));
  await current().getByRole("link", { name: "Overview" }).click();
  await current().reload();
}

export async function asksFirst({ line, question }: { line: string; question: string }) {
  await enter(line);
  await sees("dialog", new RegExp(question));
  await save("Cancel");
}
