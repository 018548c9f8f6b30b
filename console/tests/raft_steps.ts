// The screen of one Raft group, and its replay.

import assert from "node:assert/strict";
import { button, current, LAPTOP, LIMIT_MS, PHONE, sees } from "./browser";
import { tabTo } from "./view_steps";

function peer(node: number) {
  return current()
    .locator(".peer")
    .filter({ hasText: `Node ${node}` });
}

export async function actOn({ node, action }: { node: number; action: string }): Promise<void> {
  await peer(node).click();
  await button(action).click();
}

export async function addToSelection(node: number): Promise<void> {
  await peer(node).click({ modifiers: ["Shift"] });
}

/** Each node's name, role, term and vote. */
export async function peers(): Promise<string[]> {
  return (await readSteps(false))[0]?.peers ?? [];
}

/** Reads the screen, and with `advances` each further step of the replay. */
function readSteps(advances: boolean) {
  return current().evaluate(async (advances) => {
    const all = (selector: string) => [...document.querySelectorAll<HTMLElement>(selector)];
    const timerOf = (one: Element) => one.querySelector(".timer")?.textContent ?? "";
    const next = all(".controls button").find((one) => one.textContent === "Step");
    const steps = [];
    for (;;) {
      steps.push({
        at: document.querySelector<HTMLInputElement>("[type=range]")?.valueAsNumber,
        text: all(".sentence")[0]?.textContent,
        peers: all(".peer").map((one) => one.textContent?.replace(timerOf(one), "") ?? ""),
        timers: all(".peer").map(timerOf),
        logs: all(".logs tbody tr").map((one) => one.textContent),
      });
      if (!advances || !next || next.ariaDisabled === "true") return steps;
      next.click();
      await Promise.resolve(); // Preact renders in a microtask.
    }
  }, advances);
}

/** Starts a replay, and reads each of its steps from the latest incident that matches. */
export async function readReplay(incident: string) {
  await button("Replay").click();
  const from = current().getByRole("combobox", { name: "From", exact: true });
  await from.selectOption(
    await from.locator("option").filter({ hasText: incident }).last().getAttribute("value"),
  );
  return readSteps(true);
}

/** Returns the experiment's conclusion, the key steps of its replay, and all steps. */
export async function runExperiment(title: string) {
  await button(title).click();
  const conclusion = await current()
    .locator(".conclusion")
    .textContent({ timeout: 4 * LIMIT_MS });
  const read = async () => {
    await current().getByRole("slider").press("End");
    await current().getByRole("slider").press("Home");
    return readSteps(true);
  };
  const keySteps = await read();
  await current()
    .getByRole("checkbox", { name: /^All \d+ steps/ })
    .check();
  return [conclusion, keySteps, await read()];
}

/** On a phone, the nodes and the sentence share a screen, as do the newest entries and the sentence. */
export async function replayFitsPhone(): Promise<void> {
  await current().setViewportSize(PHONE);
  const problems = await current().evaluate(() => {
    const all = (selector: string) => [...document.querySelectorAll(selector)];
    const isInSight = (one: Element) => {
      const { left, right, top, bottom } = one.getBoundingClientRect();
      const y = (top + bottom) / 2;
      return [left + 3, right - 3].every((x) => one.contains(document.elementFromPoint(x, y)));
    };
    const hiddenFrom = (top: string, selector: string) => {
      scrollBy(0, all(top)[0]?.getBoundingClientRect().top ?? 0);
      return all(selector).flatMap((one) => (isInSight(one) ? [] : one.textContent));
    };
    return [
      ...hiddenFrom(".group", ".peer, .sentence"),
      ...hiddenFrom(".logs", ".logs td:nth-last-child(-n + 2), .sentence"),
    ];
  });
  assert.deepEqual(problems, []);
  await current().setViewportSize(LAPTOP);
}

/** Returns when the lab has confirmed the change. */
export async function switchPreVote(isOn: boolean): Promise<void> {
  const box = (checked: boolean) => current().getByRole("checkbox", { name: "Pre-vote", checked });
  const answer = current().waitForResponse(
    (response) => response.url().includes("/pre-vote/") && response.request().method() === "POST",
  );
  await box(!isOn).click();
  await answer;
  await box(isOn).waitFor();
}

/** Turns the page's next request for this fault into one that changes nothing. */
export async function skipNextFault(action: string): Promise<void> {
  await current().route(
    `**/v1/lab/nodes/*/${action}?*`,
    (route) => route.continue({ url: route.request().url().replace(action, "resume") }),
    { times: 1 },
  );
}

/** Waits until the node's timer has fallen and then been restarted. Returns its timeout. */
export async function timerRunsDown(node: number): Promise<number> {
  const timer = peer(node).locator(".timer.running");
  const deadline = Date.now() + LIMIT_MS;
  let [before, hasFallen] = [0, false];
  while (Date.now() < deadline) {
    const text = (await timer.textContent()) ?? "";
    const [left = 0, timeout = 0] = text.match(/\d+/g)?.map(Number) ?? [];
    assert(left <= timeout, text);
    if (hasFallen && left > before) return timeout;
    hasFallen ||= left < before;
    before = left;
  }
  assert.fail(`the timer stays at ${before} ms`);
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
  await use("Time", "End"); // Pauses the replay; Home does not if it is still at its first step.
  await keyboard.press("Home");
  await sees(".scrubber", "step 1 of");
  await use("Step");
  await sees(".scrubber", "step 2 of");
  await keyboard.press("Shift+Tab");
  await use("Play");
  await sees(".scrubber", /step (?!2 )\d+ of/);
  await use("Pause");
  await sees(":focus", "Play");
}

/** In a window of that width, every entry of the logs lies beside its row's name. */
export async function logFits(width: number): Promise<void> {
  await current().setViewportSize({ width, height: LAPTOP.height });
  await current().waitForFunction(() => {
    const [name, ...entries] = [...document.querySelectorAll(".logs tbody tr:first-child > *")].map(
      (cell) => cell.getBoundingClientRect(),
    );
    return name && entries.length > 1 && entries.every(({ left }) => left >= name.right - 1);
  });
  await current().setViewportSize(LAPTOP);
}
