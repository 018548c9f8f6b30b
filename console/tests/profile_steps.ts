// What the console says about one of the older systems.

import { button, card, current, sees, show } from "./browser";

/** Reads the health, the stopped nodes, and the place, value and copies of a client's key. */
export async function describeKey({ key, readsValue }: { key: string; readsValue: boolean }) {
  const page = current();
  const texts = (selector: string) => page.locator(selector).allTextContents();
  await show("topology");
  await page.getByLabel("Where does a key live?").fill(key);
  await sees(".ring", "has this key");
  const facts = await texts(".locate dd");
  const place = {
    health: await page.locator(".tools .badge").textContent(),
    down: await texts(".matrix tr:has(.down) th"),
    shard: facts[0],
    replicas: facts.at(-2),
    owners: await texts("[aria-label=Owners] .selected th"),
  };
  if (!readsValue) return place;
  if (await page.getByText("Reload the page").isVisible()) await page.reload();
  await show("keys");
  await page.locator(".keys a").getByText(key, { exact: true }).click();
  await sees(".value-box, .elements td", /./);
  await sees(card("Replicas").locator("pre"), /./);
  await page.waitForFunction(() =>
    [...document.querySelectorAll(".copies li")].every(
      (copy) =>
        copy.querySelector("pre") || /no answer|Holds nothing/i.test(copy.textContent ?? ""),
    ),
  );
  return {
    ...place,
    value: await texts(".value-box pre, .elements td:nth-child(2) .data"),
    copies: await texts(".copies li:has(pre) :is(strong, pre)"),
  };
}

/** Presses Refresh under Keys, and returns the levels of the next reads. */
export async function levelsOfReads(): Promise<(string | null)[]> {
  const levels: (string | null)[] = [];
  const seen = current().waitForRequest((request) => {
    const url = new URL(request.url());
    return url.pathname.endsWith("/commands") && levels.push(url.searchParams.get("level")) >= 8;
  });
  await Promise.all([seen, button("Refresh").click()]);
  return [...new Set(levels)];
}
