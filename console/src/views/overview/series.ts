// Puts the samples of nodes, which are taken at different moments, on one time axis.

import { SAMPLE_MS, type Sample } from "../../api/types";

/** Adjacent samples may leave a gap of rounding errors. */
const SLACK_MS = 50;

/** The multiples of SAMPLE_MS in the `spanMs` up to `now`, but none before `first`. */
export function timesOf(first: number, now: number, spanMs: number): number[] {
  const start = Math.ceil(Math.max(first, now - spanMs) / SAMPLE_MS);
  const length = Math.max(0, Math.floor(now / SAMPLE_MS) - start + 1);
  return Array.from({ length }, (_, i) => (start + i) * SAMPLE_MS);
}

/** The sample that covers each time. A node that was down or stalled has none. */
export function align(samples: Sample[], times: number[]): (Sample | undefined)[] {
  let next = 0;
  return times.map((time) => {
    while ((samples[next]?.unix_ms ?? time) < time) next++;
    const sample = samples[next];
    const reachMs = Math.min(sample?.span_ms ?? 0, 2 * SAMPLE_MS) + SLACK_MS;
    return sample && sample.unix_ms - time < reachMs ? sample : undefined;
  });
}
