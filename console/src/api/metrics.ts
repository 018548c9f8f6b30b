// Reads /metrics, and turns two readings into rates and percentiles.

/** Cumulative counts by upper bound in seconds. */
export type Histogram = Map<number, number>;

export interface Metrics {
  values: Map<string, number>; // Of series without labels.
  lag: Map<number, number>; // Entries that each node lacks of what this one leads.
  requests: Histogram;
  syncs: Histogram;
}

const SERIES = /^(quorate_(?!shard_)\w+|process_\w+)(?:\{(.*)\})? (\S+)$/gm;

function add(histogram: Histogram, bound: number, count: number): void {
  histogram.set(bound, (histogram.get(bound) ?? 0) + count);
}

export function parseMetrics(text: string): Metrics {
  const metrics: Metrics = {
    values: new Map(),
    lag: new Map(),
    requests: new Map(),
    syncs: new Map(),
  };
  for (const [, name = "", labels, number] of text.matchAll(SERIES)) {
    const value = Number(number);
    const last = Number(labels?.match(/"([^"]*)"$/)?.[1]?.replace("+Inf", "Infinity"));
    if (labels === undefined) metrics.values.set(name, value);
    else if (name === "quorate_peer_lag_entries") metrics.lag.set(last, value);
    else if (name === "quorate_log_write_seconds_bucket") add(metrics.syncs, last, value);
    else if (name === "quorate_request_seconds_bucket" && !labels.includes('op="nothing"')) {
      add(metrics.requests, last, value); // "nothing" is a readiness probe.
    }
  }
  return metrics;
}

/** What was counted between two readings. */
export function subtract(now: Histogram, before: Histogram): Histogram {
  return new Map([...now].map(([bound, count]) => [bound, count - (before.get(bound) ?? 0)]));
}

export function countOf(histogram: Histogram): number {
  return histogram.get(Number.POSITIVE_INFINITY) ?? 0;
}

/** In seconds, interpolated within a bucket as Prometheus does; null when it is empty. */
export function quantile(histogram: Histogram, share: number): number | null {
  const rank = countOf(histogram) * share;
  let lower = 0;
  let below = 0;
  for (const [bound, count] of rank > 0 ? [...histogram].sort((a, b) => a[0] - b[0]) : []) {
    if (count >= rank) {
      return Number.isFinite(bound)
        ? lower + ((bound - lower) * (rank - below)) / (count - below)
        : lower;
    }
    lower = bound;
    below = count;
  }
  return null;
}
