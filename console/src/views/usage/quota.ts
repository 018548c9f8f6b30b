// Quotas as text, and what lowering one does.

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

/** What happens at once to a keyspace of `used` bytes. Undefined if they fit into the quota. */
export function excessText(used: number, quota: number, policy: string): string | undefined {
  if (quota === 0 || used <= quota) return undefined;
  const start = `It holds about ${size(used)}, so with a quota of ${size(quota)}`;
  if (policy === NO_POLICY) return `${start} it refuses writes that add data.`;
  const excess = `about ${size(used - quota)}`;
  return policy.startsWith("allkeys-")
    ? `${start} it deletes ${excess} now.`
    : `${start} it deletes ${excess} now, or refuses writes if too few keys have a TTL.`;
}
