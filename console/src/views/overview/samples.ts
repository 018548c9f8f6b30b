// The last minutes of every node's metrics. They are collected while the overview is open.

import { useEffect, useRef } from "preact/hooks";
import { request } from "../../api/http";
import { countOf, type Metrics, parseMetrics, quantile, subtract } from "../../api/metrics";
import { type Member, pace } from "../../state/cluster";
import { type ByNode, fresh, repeat, useLoadEach } from "../../state/poll";
import { Store, useStore } from "../../state/store";

const INTERVAL_MS = 2000;
const KEEP_MS = 300_000;

export interface Reading {
  metrics: Metrics;
  rate: number | null;
  latencyMs: number | null;
  syncMs: number | null;
  diskBytes: number;
}

export interface Sample {
  at: number;
  nodes: Record<number, Reading | undefined>;
}

const history = new Store<{ samples: Sample[] }>({ samples: [] });

function inMs(seconds: number | null): number | null {
  return seconds === null ? null : seconds * 1000;
}

function readingOf(metrics: Metrics, before: Metrics | undefined): Reading {
  const value = (name: string, of = metrics) => of.values.get(`quorate_${name}`) ?? 0;
  const diskBytes = value("data_bytes") + value("log_disk_bytes");
  const seconds = before ? value("wall_clock_seconds") - value("wall_clock_seconds", before) : 0;
  // A restart has reset the counters.
  const isSameRun =
    before && value("uptime_seconds") >= Math.max(seconds, value("uptime_seconds", before));
  if (!isSameRun || seconds <= 0) {
    return { metrics, diskBytes, rate: null, latencyMs: null, syncMs: null };
  }
  const requests = subtract(metrics.requests, before.requests);
  return {
    metrics,
    diskBytes,
    rate: Math.max(0, countOf(requests) / seconds),
    latencyMs: inMs(quantile(requests, 0.99)),
    syncMs: inMs(quantile(subtract(metrics.syncs, before.syncs), 0.99)),
  };
}

export function useSamples(members: Member[]): { samples: Sample[]; readings: ByNode<Reading> } {
  const previous = useRef(new Map<number, Metrics>());
  const readings = useLoadEach(
    members,
    "metrics",
    async ({ base, number }) => {
      const metrics = parseMetrics((await request(base, "/metrics")).text);
      const reading = readingOf(metrics, previous.current.get(number));
      previous.current.set(number, metrics);
      return reading;
    },
    pace(INTERVAL_MS),
  );
  const latest = useRef(readings);
  latest.current = readings;
  useEffect(() => {
    const record = async () => {
      const at = Date.now();
      const nodes = Object.entries(latest.current).map(([node, one]) => [node, fresh(one)]);
      const kept = history.value.samples.filter((sample) => at - sample.at < KEEP_MS);
      history.update({ samples: [...kept, { at, nodes: Object.fromEntries(nodes) }] });
    };
    return repeat(record, () => INTERVAL_MS);
  }, []);
  return { samples: useStore(history).samples, readings };
}
