// The ends of the replicas' logs, aligned by index.

import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { nodeTitle } from "../../state/terms";
import { colorOf } from "../../ui/chart";
import { Card, Empty, Scroll } from "../../ui/widgets";
import { entryText } from "./sentences";
import type { Frame } from "./steps";

const COLUMNS_MAX = 6;

/** How many entries fit beside the rows' names, which would otherwise cover the oldest ones. */
function useColumns(table: RefObject<HTMLTableElement | null>, isShown: boolean): number {
  const [columns, setColumns] = useState(COLUMNS_MAX);
  useEffect(() => {
    const box = isShown ? table.current?.parentElement : undefined;
    if (!box) return undefined;
    const observer = new ResizeObserver(() => {
      const [names = 0, ...entries] = [...(table.current?.rows[0]?.cells ?? [])].map(
        (cell) => cell.offsetWidth,
      );
      const fitting = Math.floor((box.clientWidth - names) / Math.max(1, ...entries));
      setColumns(Math.max(1, Math.min(COLUMNS_MAX, fitting)));
    });
    observer.observe(box);
    return () => observer.disconnect();
  }, [table, isShown]);
  return columns;
}

/** Chooses the last entry of every log, and then the newest others. */
function indexesOf(frame: Frame, nodes: number[], columns: number): number[] {
  const logs = nodes.map((node) => frame.replicas[node]?.log.map(({ index }) => index) ?? []);
  const chosen = new Set(logs.flatMap((log) => log.slice(-1)));
  for (const index of logs.flat().sort((a, b) => b - a)) {
    if (chosen.size < columns) chosen.add(index);
  }
  return [...chosen].sort((a, b) => a - b);
}

function Entry({
  replica,
  index,
  keyspace,
}: {
  replica: Frame["replicas"][number];
  index: number;
  keyspace: string | null;
}) {
  const entry = replica?.log.find((one) => one.index === index);
  if (!replica || index > replica.last) return null;
  if (!entry)
    return (
      <span class="muted" title="an earlier entry">
        ⋯
      </span>
    );
  const state = index <= replica.commit ? "committed" : "uncommitted";
  const text = entryText(entry, keyspace);
  return (
    <span
      class={`entry ${state}`}
      style={{ "--term": colorOf(entry.term) }}
      title={`${entryText(entry)} (term ${entry.term}, ${state})`}
    >
      <strong>{entry.term}</strong>{" "}
      {entry.command === undefined ? <i>{text}</i> : <bdi>{text}</bdi>}
      <span class="hidden">, {state}</span>
    </span>
  );
}

export function Logs({
  nodes,
  frame,
  keyspace,
}: {
  nodes: number[];
  frame: Frame;
  keyspace: string | null;
}) {
  const table = useRef<HTMLTableElement>(null);
  const hasEntries = nodes.some((node) => frame.replicas[node]?.log.length);
  const indexes = indexesOf(frame, nodes, useColumns(table, hasEntries));
  const gapClass = (index: number, i: number) =>
    i > 0 && indexes[i - 1] !== index - 1 ? "gap" : undefined;
  return (
    <Card title="Logs" aside="Each entry has its term and command. A dashed one is not committed.">
      {indexes.length === 0 ? (
        <Empty title="No entries">The logs are compacted, or have not been read yet.</Empty>
      ) : (
        <Scroll label="Logs">
          <table class="matrix logs" ref={table}>
            <thead>
              <tr>
                <th scope="col">Index</th>
                {indexes.map((index, i) => (
                  <th scope="col" key={index} class={gapClass(index, i)}>
                    {index}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {nodes.map((node) => (
                <tr key={node} class={frame.troubles[node] ? "silent" : undefined}>
                  <th scope="row">{nodeTitle(node)}</th>
                  {indexes.map((index, i) => (
                    <td key={index} class={gapClass(index, i)}>
                      <Entry replica={frame.replicas[node]} index={index} keyspace={keyspace} />
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </Scroll>
      )}
    </Card>
  );
}
