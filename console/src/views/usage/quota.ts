// Quotas as text, and what lowering one does.

import type { QuotaForecast } from "../../api/types";
import { size } from "../../ui/format";

export const NO_POLICY = "noeviction";
const UNITS = ["", "K", "M", "G", "T", "P"];

/** As on the command line, and exact, so that saving the dialog does not round the quota. */
export function quotaText(bytes: number): string {
  let power = 0;
  while (bytes > 0 && power < UNITS.length - 1 && bytes % 1024 ** (power + 1) === 0) power++;
  return `${bytes / 1024 ** power}${UNITS[power]}`;
}

/** Accepts what the command line does (src/base/text/quantity.h). Undefined for other text. */
export function parseQuota(text: string): number | undefined {
  const [, number, unit = ""] =
    /^(\d+|\d*\.\d{1,9}(?=\s*[KMGTP]))\s*(?:([KMGTP])i?)?B?$/i.exec(text.trim()) ?? [];
  if (number === undefined) return undefined;
  return Math.floor(Number(number) * 1024 ** UNITS.indexOf(unit.toUpperCase()));
}

/** What happens at once. Undefined if the keyspace fits into the quota. */
export function forecastText(forecast: QuotaForecast, quota: number): string | undefined {
  const { bytes, evicted_bytes: evicted, refuses_writes: refuses } = forecast;
  const effects = [
    evicted > 0 && `deletes about ${size(evicted)} (${Math.ceil((100 * evicted) / bytes)} %) now`,
    refuses && "refuses writes that add data",
  ].filter(Boolean);
  if (effects.length === 0) return undefined;
  return `It holds about ${size(bytes)}, so with a quota of ${size(quota)} it ${effects.join(", and ")}.`;
}
