// Faults in the lab, and what the page shows of them.

import assert from "node:assert/strict";
import { button, card, choose, current, sees, show } from "./browser";
import { open } from "./view_steps";

export async function setUpLab(): Promise<void> {
  await show("lab");
  await button("Create the lab's keyspaces").click();
  await sees(card("One key at every level").locator("tbody"), "apple");
}

/** Opens the lab with its list of nodes held back: the buttons that write must wait for it. */
export async function openLabSlowly(url: string): Promise<void> {
  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  await current().route("**/v1/cluster/lab", (route) => released.then(() => route.continue()));
  try {
    await open(`${url}#/lab`);
    for (const name of ["Start writing", "Write"]) {
      assert(await button(name).isDisabled(), `"${name}" is enabled before the nodes are known`);
    }
  } finally {
    release();
    await current().unrouteAll({ behavior: "wait" });
  }
}

/** Presses a button of a node, such as "Kill node 1", and waits for its new state. */
export async function fault({
  action,
  node,
  state,
}: {
  action: string;
  node: number;
  state: string;
}) {
  await show("lab");
  await button(`${action} node ${node}`).click();
  await sees(
    current()
      .locator(".process")
      .filter({ hasText: `Node ${node}` })
      .locator(".badge"),
    state,
  );
}

/** The leader that the lab or the Raft view shows, once there is one other than `not`. */
export async function leader(not: number | null): Promise<number> {
  const found = await current().waitForFunction(
    (old) => {
      const leaders = [...document.querySelectorAll(".process, .peer")]
        .filter((box) =>
          [...box.querySelectorAll(".badge")].some((badge) => badge.textContent === "leader"),
        )
        .map((box) => Number(box.querySelector("h3, strong")?.textContent?.slice("Node ".length)));
      return leaders.find((node) => node !== old);
    },
    not,
    { polling: 20 },
  );
  return Number(await found.jsonValue());
}

/** The workload's counters, once each of `least` is reached. */
export async function counters(least: Record<string, number>): Promise<unknown> {
  await show("lab");
  const found = await current().waitForFunction(
    (wanted) => {
      const number = (text?: string | null) => Number.parseInt(text?.replaceAll(",", "") ?? "", 10);
      const all: Record<string, number> = {
        Checked: number(document.querySelector(".stat .hint")?.textContent),
      };
      for (const stat of document.querySelectorAll(".stat")) {
        all[stat.querySelector("dt")?.textContent ?? ""] = number(
          stat.querySelector(".value")?.textContent,
        );
      }
      return Object.entries(wanted).every(([name, count]) => (all[name] ?? -1) >= count) && all;
    },
    least,
    { polling: 100 },
  );
  return found.jsonValue();
}

export async function writeProbe(write: {
  engine: string;
  node: number;
  value: string;
  fails?: boolean;
}) {
  const probe = card("One key at every level");
  await choose("Engine", write.engine, probe);
  await choose("Through", `Node ${write.node}`, probe);
  await probe.getByLabel("Value").fill(write.value);
  await button("Write", probe).click();
  if (write.fails) await probe.getByRole("alert").waitFor();
  else await sees(probe.getByRole("status"), `acknowledged ${write.value}`);
}

/** Waits until the reads through a node begin with these texts, from the strongest level on. */
export async function reads({ node, answers }: { node: number; answers: string[] }) {
  const row = card("One key at every level")
    .locator("tbody tr")
    .filter({ hasText: `Node ${node}` });
  for (const [i, answer] of answers.entries()) {
    await sees(row.locator("td").nth(i), new RegExp(`^${answer}`));
  }
}
