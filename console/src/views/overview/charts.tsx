// The load of each node over the last hour.

import { useState } from "preact/hooks";
import type { Sample } from "../../api/types";
import { HOUR_MS, type NodeHistory } from "../../state/history";
import { type ByNode, fresh } from "../../state/poll";
import { Chart } from "../../ui/chart";
import { compact, duration, optional, size } from "../../ui/format";
import { Select } from "../../ui/widgets";
import { align, timesOf } from "./series";

interface Measure {
  title: string;
  of: (sample: Sample) => number | null;
  format: (value: number) => string;
  /** Of the nodes' values. */
  total: (values: number[]) => number;
  /** Follows the total; `latest` has each node's last sample. */
  remark?: (latest: Sample[]) => string;
}

const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);
const max = (values: number[]) => Math.max(...values);

function rate(title: string, field: "requests" | "errors" | "cross_shard"): Measure {
  return { title, of: (one) => (1000 * one[field]) / one.span_ms, format: compact, total: sum };
}

function percentile(title: string, field: "request_p99_us" | "sync_p99_us"): Measure {
  const of = (one: Sample) => (one[field] === undefined ? null : one[field] / 1000);
  return { title, of, format: duration, total: max };
}

function crossingShare(latest: Sample[]): string {
  const requests = sum(latest.map((one) => one.requests));
  const share = Math.min(1, sum(latest.map((one) => one.cross_shard)) / requests);
  return requests > 0 ? ` (${Number((100 * share).toPrecision(2))} %)` : "";
}

const MEASURES: Measure[] = [
  rate("Requests per second", "requests"),
  percentile("Latency, p99", "request_p99_us"),
  rate("Errors per second", "errors"),
  { ...rate("Across shards, per second", "cross_shard"), remark: crossingShare },
  percentile("Disk sync, p99", "sync_p99_us"),
  { title: "Disk use", of: (one) => one.disk_bytes, format: size, total: sum },
];

export function Charts({ nodes, histories }: { nodes: number[]; histories: ByNode<NodeHistory> }) {
  const [spanMs, setSpanMs] = useState(HOUR_MS);
  const samples = nodes.map((node) => histories[node]?.data?.samples ?? []);
  const first = Math.min(...samples.flatMap(([one]) => (one ? one.unix_ms - one.span_ms : [])));
  const times = timesOf(first, Date.now(), spanMs);
  const aligned = samples.map((ofNode) => align(ofNode, times));
  const latest = nodes.flatMap((node) => fresh(histories[node])?.samples.at(-1) ?? []);
  const revision = [spanMs, times.at(-1), ...samples.map((all) => all.at(-1)?.unix_ms)].join();
  return (
    <>
      <div class="aside end">
        <Select
          label="Charts of the last"
          value={String(spanMs)}
          options={[
            [String(HOUR_MS), "hour"],
            ["900000", "15 minutes"],
            ["300000", "5 minutes"],
          ]}
          onChange={(value) => setSpanMs(Number(value))}
        />
      </div>
      <div class="grid charts">
        {MEASURES.map(({ title, of, format, total, remark }) => {
          const now = latest.flatMap((sample) => of(sample) ?? []);
          return (
            <Chart
              key={title}
              title={title}
              nodes={nodes}
              times={times.map((ms) => ms / 1000)}
              values={aligned.map((row) => row.map((sample) => (sample ? of(sample) : null)))}
              revision={revision}
              latest={
                optional(now.length > 0 ? total(now) : null, format) + (remark?.(latest) ?? "")
              }
              format={format}
            />
          );
        })}
      </div>
    </>
  );
}
