// The progress of moves, reshards and upgrades, and the latest changes of the cluster map.

import { requestJson } from "../../api/http";
import type { Events, Status } from "../../api/types";
import { useLoad } from "../../state/poll";
import { capitalize, duration, plural, time } from "../../ui/format";
import { Card, Empty, Failure, usePages } from "../../ui/widgets";

interface Task {
  title: string;
  done: number;
  total: number;
  text: string;
}

function remaining(seconds: number | null): string {
  return seconds ? `, about ${duration(seconds * 1000)} left` : "";
}

function tasksOf({ moves, keyspaces, upgrade }: Status): Task[] {
  const tasks: Task[] = [];
  if (moves) {
    const total = moves.done + moves.left;
    const text = `${moves.done} of ${total} shards${remaining(moves.seconds_left)}`;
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

export function Activity({ status, base }: { status: Status; base: string }) {
  const tasks = tasksOf(status);
  const events = useLoad("events", () => requestJson<Events>(base, "/v1/cluster/events"), {
    revision: `${base} ${status.map_version}`,
  });
  const [shown, pager] = usePages(events.data?.events.toReversed() ?? [], 6);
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
        <Empty title="No changes">Changes of members, keyspaces and shards appear here.</Empty>
      )}
      <ul class="rows">
        {shown.map((event) => (
          <li key={`${event.version} ${event.text}`}>
            <time class="muted">{time(event.unix_ms)}</time>
            <span>{capitalize(event.text)}</span>
          </li>
        ))}
      </ul>
      {pager}
    </Card>
  );
}
