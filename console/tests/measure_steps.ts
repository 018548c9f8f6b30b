// Measurements for tests/bench/console.py. Each returns milliseconds.

import { button, current, sees, show } from "./browser";
import { leader } from "./lab_steps";

async function timed(action: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await action();
  return performance.now() - began;
}

export function timeView({ view, where, text }: { view: string; where: string; text: string }) {
  return timed(async () => {
    await show(view);
    await sees(where, new RegExp(text));
  });
}

export async function timeSearch(text: string): Promise<number> {
  await current().getByLabel("Prefix or pattern").fill(text);
  return timed(async () => {
    await button("Search").click();
    await sees(".keys li:first-child", text);
  });
}

/** From SIGKILL of the leader's process, which the benchmark has started, until the next shows. */
export function timeFailover({ node, pid }: { node: number; pid: number }): Promise<number> {
  return timed(() => {
    process.kill(pid, "SIGKILL");
    return leader(node);
  });
}

/** The longest that the page did not respond, within `ms`. */
export function longestStall(ms: number): Promise<number> {
  return current().evaluate(async (span) => {
    let longest = 0;
    for (const end = performance.now() + span; performance.now() < end; ) {
      const before = performance.now();
      await new Promise((resolve) => setTimeout(resolve, 10));
      longest = Math.max(longest, performance.now() - before - 10);
    }
    return longest;
  }, ms);
}
