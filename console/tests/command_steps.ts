// The command line.

import assert from "node:assert/strict";
import { button, current, save, sees, show } from "./browser";

function prompt() {
  return current().getByRole("textbox", { name: "Command" });
}

async function enter(text: string): Promise<void> {
  await show("commands");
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
