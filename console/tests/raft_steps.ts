// The screen of one Raft group, and its replay.

import assert from "node:assert/strict";
import { button, current, sees } from "./browser";
import { tabTo } from "./view_steps";

export async function actOn({ node, action }: { node: number; action: string }): Promise<void> {
  await current()
    .locator(".peer")
    .filter({ hasText: `Node ${node}` })
    .click();
  await button(action).click();
}

export function peers(): Promise<string[]> {
  return current().locator(".peer").allTextContents();
}

/** Starts a replay, and reads each of its steps from the latest incident that matches. */
export async function readReplay(incident: string) {
  await button("Replay").click();
  const from = current().getByRole("combobox", { name: "From", exact: true });
  await from.selectOption(
    await from.locator("option").filter({ hasText: incident }).last().getAttribute("value"),
  );
  return button("Step").evaluate(async (next: HTMLElement) => {
    const texts = (selector: string) =>
      [...document.querySelectorAll(selector)].map((one) => one.textContent);
    const steps = [];
    for (;;) {
      const at = document.querySelector<HTMLInputElement>("[type=range]")?.valueAsNumber;
      steps.push({
        at,
        text: texts(".sentence")[0],
        peers: texts(".peer"),
        logs: texts(".logs tbody tr"),
      });
      if (next.ariaDisabled === "true") return steps;
      next.click();
      await Promise.resolve(); // Preact renders in a microtask.
    }
  });
}

export async function seek(at: number): Promise<void> {
  await current().getByRole("slider").fill(String(at));
}

/** The whole group is in the window, and neither nodes nor links cover each other. */
export async function groupFits(): Promise<void> {
  const problems = await current().evaluate(() => {
    const boxes = [...document.querySelectorAll(".peer, .link")].map((one) =>
      one.getBoundingClientRect(),
    );
    const overlaps = boxes.some((a, i) =>
      boxes
        .slice(0, i)
        .some((b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom),
    );
    const bottom =
      (document.querySelector(".group")?.getBoundingClientRect().bottom ?? Infinity) + scrollY;
    const logs = document.querySelector(".group .scroll");
    return {
      overlaps,
      isTooTall: bottom > innerHeight,
      scrolls: logs?.scrollWidth !== logs?.clientWidth,
    };
  });
  assert.deepEqual(problems, { overlaps: false, isTooTall: false, scrolls: false });
}

/** Writes, cuts and restores a link, and plays, pauses, steps and seeks, without the mouse. */
export async function replayByKeyboard(): Promise<void> {
  const { keyboard } = current();
  const use = async (name: string, key = "Enter") => {
    await tabTo(name);
    await keyboard.press(key);
  };
  await current().locator(".link").first().waitFor();
  await use("Node 2");
  await sees(".selection", "Node 2");
  await use("Cut the link between node 1 and node 2");
  await current().locator(".link.cut:focus").waitFor();
  await keyboard.press("Enter");
  await current().locator(".link.cut").waitFor({ state: "detached" });
  await use("Write");
  await sees(".group [role=status]", "is committed");
  await use("Replay");
  await sees(".sentence", /./);
  await use("Time", "Home");
  await sees(".scrubber", "step 1 of");
  await use("Step");
  await sees(".scrubber", "step 2 of");
  await keyboard.press("Shift+Tab");
  await use("Play");
  await sees(".scrubber", /step (?!2 )\d+ of/);
  await use("Pause");
  await sees(":focus", "Play");
}
