// The progress of refills, moves, reshards and upgrades, and what has happened to the cluster.

import { useMemo } from "preact/hooks";
import { requestJson } from "../../api/http";
import type { Events, Status } from "../../api/types";
import type { NodeHistory } from "../../state/history";
import { type ByNode, useLoad } from "../../state/poll";
import { nodeName, shardTitle, translate } from "../../state/terms";
import { capitalize, duration, moment, plural } from "../../ui/format";
import { Card, Empty, Failure, usePages } from "../../ui/widgets";
import { incidentsOf, type Line } from "./incidents";

const REFILLS_SHOWN = 6;

interface Task {
  title: string;
  done: number;
  total: number;
  text: string;
}

function remaining(seconds: number | null): string {
  return seconds ? `, about ${duration(seconds * 1000)} left` : "";
}

function tasksOf({ moves, keyspaces, upgrade, refills }: Status): Task[] {
  const tasks: Task[] = refills
    .slice(0, REFILLS_SHOWN)
    .map(({ shard, node, done, total, text }) => ({
      title: `${shardTitle(shard)} on ${nodeName(node)}`,
      done: total ? done : 0,
      total: total ?? 1,
      text: capitalize(translate(text)),
    }));
  if (moves) {
    const total = moves.done + moves.left;
    const text = `${moves.done} of ${plural(total, "shard")}${remaining(moves.seconds_left)}`;
    tasks.push({ title: "Moving replicas", done: moves.done, total, text });
  }
  for (const { name, reshard } of keyspaces) {
    if (!reshard) continue;
    tasks.push({
      title: `Resharding ${name} to ${plural(reshard.shards, "shard")}`,
      done: reshard.percent,
      total: 100,
      text: `${reshard.percent} %${remaining(reshard.seconds_left)}`,
    });
  }
  if (upgrade && !upgrade.finalized) {
    const total = upgrade.nodes.length;
    const wanted = upgrade.supported_version;
    const done = upgrade.nodes.filter((node) => (node.supported_version ?? 0) >= wanted).length;
    tasks.push({
      title: `Upgrading to cluster version ${wanted}`,
      done,
      total,
      text: done < total ? `${done} of ${total} nodes` : "ready: run quorate upgrade finalize",
    });
  }
  return tasks;
}

function useIncidents(histories: ByNode<NodeHistory>): Line[] {
  const witnesses = Object.entries(histories).flatMap(([node, loaded]) =>
    loaded?.data ? { ...loaded.data, node: Number(node) } : [],
  );
  const cursors = witnesses.map(({ cursor }) => cursor).join();
  // biome-ignore lint/correctness/useExhaustiveDependencies: a history changes with its cursor.
  return useMemo(() => incidentsOf(witnesses), [cursors]);
}

export function Activity(props: { status: Status; base: string; histories: ByNode<NodeHistory> }) {
  const { status, base, histories } = props;
  const tasks = tasksOf(status);
  const events = useLoad("events", () => requestJson<Events>(base, "/v1/cluster/events"), {
    revision: `${base} ${status.map_version}`,
  });
  const skewMs = histories[status.self]?.data?.skewMs ?? 0;
  const changes = (events.data?.events ?? []).map(
    ({ unix_ms, text }): Line => ({ unix_ms: unix_ms + skewMs, text: capitalize(text) }),
  );
  const lines = [...changes, ...useIncidents(histories)].sort((a, b) => a.unix_ms - b.unix_ms);
  const [shown, pager] = usePages(lines.reverse(), 8);
  return (
    <Card title="Activity" aside={tasks.length === 0 && "No move or upgrade is under way"}>
      {tasks.map(({ title, done, total, text }) => (
        <label class="task" key={title}>
          <strong>{title}</strong>
          <span class="muted">{text}</span>
          <progress value={done} max={total} />
        </label>
      ))}
      <Failure error={events.error} />
      {events.data && shown.length === 0 && tasks.length === 0 && (
        <Empty title="No changes">
          Lost nodes, elections and changes of the cluster appear here.
        </Empty>
      )}
      <ul class="rows">
        {shown.map(({ unix_ms, text, tone = "plain" }, i) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: lines hold no state, and may be equal.
          <li key={i} class={`event ${tone}`}>
            <time class="muted">{moment(unix_ms)}</time>
            <span>{translate(text)}</span>
          </li>
        ))}
      </ul>
      {pager}
    </Card>
  );
}
