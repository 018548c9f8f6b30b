// The ends of the replicas' logs, aligned by index.

import type { RaftReplica, Replica } from "../../api/types";
import type { ByNode } from "../../state/poll";
import { colorOf } from "../../ui/chart";
import { size } from "../../ui/format";
import { Card, Empty, Scroll } from "../../ui/widgets";

/** Columns for the log that is furthest, and for each that ends before those. */
const TAIL = 14;
const LAGGING_TAIL = 3;

function indexesOf(logs: RaftReplica[]): number[] {
  const last = Math.max(...logs.map((raft) => raft.last));
  const indexes = logs.flatMap((raft) =>
    raft.log
      .map(({ index }) => index)
      .filter((index) => index > last - TAIL || index > raft.last - LAGGING_TAIL),
  );
  return [...new Set(indexes)].sort((a, b) => a - b);
}

function Entry({ raft, index }: { raft?: RaftReplica | null; index: number }) {
  const entry = raft?.log.find((one) => one.index === index);
  if (!raft || !entry) {
    return raft && index <= raft.last ? (
      <span class="cell earlier" title="an earlier entry">
        ⋯
      </span>
    ) : null;
  }
  const state =
    index <= raft.applied ? "applied" : index <= raft.commit ? "committed" : "uncommitted";
  const text = `${entry.kind} of term ${entry.term}, ${size(entry.bytes)}, ${state}`;
  return (
    <span
      class={`cell entry ${state}`}
      style={{ "--term": colorOf(entry.term) }}
      role="img"
      aria-label={text}
      title={text}
    >
      {entry.term}
    </span>
  );
}

export function Logs({ nodes, replicas }: { nodes: number[]; replicas: ByNode<Replica> }) {
  const indexes = indexesOf(nodes.flatMap((node) => replicas[node]?.data?.raft ?? []));
  const gapClass = (index: number, i: number) =>
    i > 0 && indexes[i - 1] !== index - 1 ? "gap" : undefined;
  return (
    <Card title="Log tails" aside="Each entry shows its term">
      {indexes.length === 0 ? (
        <Empty title="No entries">The logs are compacted, or have not been read yet.</Empty>
      ) : (
        <Scroll label="Log tails">
          <table class="matrix logs">
            <thead>
              <tr>
                <th scope="col">Index</th>
                {indexes.map((index, i) => (
                  <th scope="col" key={index} class={gapClass(index, i)} title={String(index)}>
                    {index < 100_000 ? index : `…${String(index).slice(-4)}`}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {nodes.map((node) => (
                <tr key={node} class={replicas[node]?.error === undefined ? undefined : "silent"}>
                  <th scope="row">Node {node}</th>
                  {indexes.map((index, i) => (
                    <td key={index} class={gapClass(index, i)}>
                      <Entry raft={replicas[node]?.data?.raft} index={index} />
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </Scroll>
      )}
      <ul class="legend">
        {["applied", "committed", "uncommitted"].map((state) => (
          <li key={state}>
            <span class={`cell entry ${state}`} />
            {state}
          </li>
        ))}
      </ul>
    </Card>
  );
}
