// The timeline of a shard's recent elections, from each replica's own history.

import { useState } from "preact/hooks";
import type { Replica, Role } from "../../api/types";
import type { ByNode, Loaded } from "../../state/poll";
import { nodeTitle } from "../../state/terms";
import { duration, plural, time } from "../../ui/format";
import { Card, Empty, Select, usePages } from "../../ui/widgets";

interface Period {
  role: Role;
  term: number;
  leader: number | null;
  from: number;
  to: number;
}

interface Election {
  term: number;
  leader: number;
  at: number;
  campaignMs?: number;
}

/** The last period of a node that no longer answers ends when it was last seen. */
function periodsOf(loaded: Loaded<Replica> | undefined, now: number): Period[] {
  const history = loaded?.data?.raft?.history ?? [];
  const seenAt = loaded?.at ?? now;
  const end = loaded?.error === undefined ? now : seenAt;
  return history.map((change, i) => {
    const next = history[i + 1];
    return { ...change, from: seenAt - change.age_ms, to: next ? seenAt - next.age_ms : end };
  });
}

/** Newest first. The winner's own record of a term counts; otherwise the earliest follower's. */
function electionsOf(lanes: Period[][]): Election[] {
  const terms = new Map<number, Election>();
  for (const periods of lanes) {
    periods.forEach(({ role, term, leader, from }, i) => {
      if (leader === null) return;
      if (role === "leader") {
        const since = periods[periods.findLastIndex((one, j) => j < i && one.leader !== null) + 1];
        terms.set(term, { term, leader, at: from, campaignMs: from - (since?.from ?? from) });
      } else if (terms.get(term)?.campaignMs === undefined) {
        terms.set(term, { term, leader, at: Math.min(from, terms.get(term)?.at ?? from) });
      }
    });
  }
  return [...terms.values()].sort((a, b) => b.term - a.term);
}

function Lane({ periods, start, spanMs }: { periods: Period[]; start: number; spanMs: number }) {
  const percent = (at: number) => (Math.max(0, at - start) / spanMs) * 100;
  return (
    <div class="lane">
      {periods
        .filter(({ to }) => to > start)
        .map(({ role, term, leader, from, to }, i) => {
          const width = percent(to) - percent(from);
          const kind = role === "leader" ? role : leader === null ? "electing" : "follower";
          return (
            <span
              // biome-ignore lint/suspicious/noArrayIndexKey: periods have only their order.
              key={i}
              class={`period ${kind}`}
              style={{ left: `${percent(from)}%`, width: `${width}%` }}
              title={`${role} in term ${term}`}
            >
              {width > 14 && `term ${term}`}
            </span>
          );
        })}
    </div>
  );
}

export function Elections({ nodes, replicas }: { nodes: number[]; replicas: ByNode<Replica> }) {
  const [spanMs, setSpanMs] = useState(60_000);
  const now = Date.now();
  const lanes = nodes.map((node) => periodsOf(replicas[node], now));
  const [elections, pager] = usePages(electionsOf(lanes), 5);
  return (
    <Card
      title="Elections"
      aside={
        <Select
          label="Last"
          value={String(spanMs)}
          options={[
            ["15000", "15 seconds"],
            ["60000", "minute"],
            ["600000", "10 minutes"],
            ["3600000", "hour"],
          ]}
          onChange={(value) => setSpanMs(Number(value))}
        />
      }
    >
      <div
        class="timeline"
        role="img"
        aria-label={`Roles of ${plural(nodes.length, "replica")} over time; the elections are listed below`}
      >
        {nodes.map((node, i) => (
          <div key={node}>
            <strong>{nodeTitle(node)}</strong>
            <Lane periods={lanes[i] ?? []} start={now - spanMs} spanMs={spanMs} />
          </div>
        ))}
        <div>
          <span />
          <div class="axis muted small">
            <span>{duration(spanMs)} ago</span>
            <span>now</span>
          </div>
        </div>
      </div>
      <ul class="legend">
        <li>
          <span class="period leader" />
          leader
        </li>
        <li>
          <span class="period follower" />
          follower
        </li>
        <li>
          <span class="period electing" />
          knows no leader
        </li>
        <li>
          <span class="period" />
          not running, or not known
        </li>
      </ul>
      {elections.length === 0 && <Empty title="No election is known" />}
      <ul class="rows">
        {elections.map(({ term, leader, at, campaignMs }) => (
          <li key={term}>
            <time class="muted">{time(at)}</time>
            <span>
              <strong>{nodeTitle(leader)}</strong> won term {term}
              {campaignMs ? ` in a campaign of ${duration(campaignMs)}` : ""}
            </span>
          </li>
        ))}
      </ul>
      {pager}
    </Card>
  );
}
