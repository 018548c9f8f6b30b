// Reads the gauges of /metrics.

export interface Metrics {
  values: Map<string, number>; // Of series without labels.
  lag: Map<number, number>; // Entries that each node lacks of what this one leads.
}

const PLAIN = /^((?:quorate|process)_\w+) (\S+)$/gm;
const LAG = /^quorate_peer_lag_entries\{node="(\d+)"\} (\S+)$/gm;

export function parseMetrics(text: string): Metrics {
  return {
    values: new Map([...text.matchAll(PLAIN)].map(([, name = "", value]) => [name, Number(value)])),
    lag: new Map([...text.matchAll(LAG)].map(([, node, value]) => [Number(node), Number(value)])),
  };
}
