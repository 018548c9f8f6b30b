// Adds up what the nodes report of each user.

import type { UserLoad } from "../../api/types";

const NUMBERS = [
  "connections",
  "requests_per_second",
  "input_bytes_per_second",
  "output_bytes_per_second",
  "time_us_per_second",
  "delays_per_second",
  "refusals_per_second",
] as const;

/** One row for each user, ordered by requests and then by connections. */
export function mergeUsers(rows: UserLoad[]): UserLoad[] {
  const merged = new Map<string, UserLoad>();
  for (const row of rows) {
    const sum = { ...row };
    for (const field of NUMBERS) sum[field] += merged.get(row.user)?.[field] ?? 0;
    merged.set(row.user, sum);
  }
  return [...merged.values()].sort(
    (a, b) => b.requests_per_second - a.requests_per_second || b.connections - a.connections,
  );
}
