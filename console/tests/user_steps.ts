// The login, and what users may do.

import assert from "node:assert/strict";
import { button, current, sees } from "./browser";

export async function logIn({
  user,
  password,
  error,
}: {
  user: string;
  password: string;
  error?: string;
}) {
  await current().getByLabel("User").fill(user);
  await current().getByLabel("Password").fill(password);
  await current().keyboard.press("Enter");
  if (error === undefined) await button(`Log out ${user}`).waitFor();
  else await sees("[role=alert]", error);
}

/** The login form must take the focus as it appears: any later, the user may be in its password. */
export async function logOut(user: string): Promise<void> {
  // Logging out reloads the page.
  await current().addInitScript(() => {
    new MutationObserver((_, observer) => {
      if (!document.querySelector(".login")) return;
      observer.disconnect();
      document.body.dataset.firstFocus = document.activeElement?.getAttribute("autocomplete") ?? "";
    }).observe(document, { childList: true, subtree: true });
  });
  await button(`Log out ${user}`).click();
  const body = current().locator("body[data-first-focus]");
  assert.equal(await body.getAttribute("data-first-focus"), "username");
}

/** The open key has no button that changes it, and the page's own login cannot write either. */
export async function cannotWrite(key: string): Promise<unknown> {
  await sees("main", "read-only user");
  await sees(".value-box", /./);
  const names = /New key|Edit|Delete|Set TTL/;
  assert.equal(await current().getByRole("button", { name: names }).count(), 0);
  return current().evaluate(async (name) => {
    const response = await fetch("v1/cluster/keyspaces/default/commands", {
      method: "POST",
      headers: {
        Authorization: sessionStorage.getItem("quorate-login") ?? "",
        "Content-Type": "application/json",
      },
      body: JSON.stringify([["SET", name, "changed"]]),
    });
    return response.json();
  }, key);
}
