// Light or dark: the system's choice, until the user makes another.

import { tryStorage } from "../api/http";
import { Store } from "./store";

const ITEM = "quorate-theme";
const system = matchMedia("(prefers-color-scheme: dark)");
let chosen = tryStorage(() => localStorage.getItem(ITEM));

export const theme = new Store({ isDark: false });

function apply(): void {
  const isDark = chosen === null ? system.matches : chosen === "dark";
  document.documentElement.dataset.theme = isDark ? "dark" : "light";
  theme.update({ isDark });
}

export function toggleTheme(): void {
  const name = theme.value.isDark ? "light" : "dark";
  chosen = name;
  tryStorage(() => localStorage.setItem(ITEM, name));
  apply();
}

system.addEventListener("change", apply);
apply();
