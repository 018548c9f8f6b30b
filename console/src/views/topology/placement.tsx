// The ring or the ranges of a keyspace, and where a typed key lives.

import { useMemo, useState } from "preact/hooks";
import { display, toPercent } from "../../api/bytes";
import { keyspacePath, requestJson } from "../../api/http";
import type { KeyLocation, Keyspace, Status, Placement as Table } from "../../api/types";
import { useLoad } from "../../state/poll";
import { href } from "../../state/route";
import { colorOf } from "../../ui/chart";
import { count, NONE, numbers, optional, plural } from "../../ui/format";
import { Await, Card, Facts, Table as Rows, TextField, usePages } from "../../ui/widgets";

/** Beyond so many ranges, gaps between them would hide the ring. */
const GAPS_MAX = 300;

interface Part {
  shard: number;
  share: number;
  ranges: Table["ranges"];
  path: string;
}

/** The point at a fraction of the circle, clockwise from the top. */
function at(fraction: number, radius = 80): string {
  const angle = fraction * 2 * Math.PI;
  return `${(radius * Math.sin(angle)).toFixed(2)} ${(-radius * Math.cos(angle)).toFixed(2)}`;
}

function pointCount({ ranges }: Table): number {
  return Number(ranges.at(-1)?.last ?? 0) + 1;
}

function partsOf(table: Table): Part[] {
  const total = pointCount(table);
  const parts = new Map<number, Part>();
  for (const range of table.ranges) {
    const part = parts.get(range.shard) ?? { shard: range.shard, share: 0, ranges: [], path: "" };
    const from = Number(range.first) / total;
    const width = (Number(range.last) + 1) / total - from;
    const to = from + width - (table.ranges.length > GAPS_MAX ? 0 : Math.min(0.003, width / 4));
    part.path += `M${at(from)}A80 80 0 ${to - from > 0.5 ? 1 : 0} 1 ${at(to)}`;
    part.share += width;
    part.ranges.push(range);
    parts.set(range.shard, part);
  }
  return [...parts.values()];
}

function describe({ ranges }: Part, table: Table): string {
  const [range] = ranges;
  if (!range || ranges.length > 1) return plural(ranges.length, "range");
  if (table.placement === "ranges") {
    const next = table.ranges[Number(range.last) + 1]?.first_key;
    return `${range.first_key ? display(range.first_key) : "start"} to ${next ? display(next) : "end"}`;
  }
  if (table.placement === "slots") return `slots ${range.first}–${range.last}`;
  if (table.placement === "mod") return `remainder ${range.first}`;
  return table.ranges.length === 1 ? "all keys" : "by hash";
}

function Ring({ table, parts, found }: { table: Table; parts: Part[]; found?: KeyLocation }) {
  const fraction = found?.point ? (Number(found.point) + 0.5) / pointCount(table) : undefined;
  return (
    <svg
      class="ring"
      viewBox="-100 -100 200 200"
      role="img"
      aria-label={`${plural(parts.length, "shard")} on a ring`}
    >
      {parts.map(({ shard, path }) => (
        <path
          key={shard}
          d={path}
          stroke={colorOf(shard - 1)}
          opacity={found && found.shard !== shard ? 0.25 : 1}
        />
      ))}
      {fraction !== undefined && (
        <path class="marker" d={`M${at(fraction, 62)}L${at(fraction, 98)}`} />
      )}
      <text y="2" class="big">
        {found ? `Shard ${found.shard}` : count(parts.length)}
      </text>
      <text y="20">{found ? "has this key" : parts.length === 1 ? "shard" : "shards"}</text>
    </svg>
  );
}

function Parts({ table, status, found }: { table: Table; status: Status; found?: KeyLocation }) {
  const parts = useMemo(() => partsOf(table), [table]);
  const [shown, pager] = usePages(
    parts,
    8,
    parts.findIndex(({ shard }) => shard === found?.shard),
  );
  const isOrdered = table.placement === "ranges";
  return (
    <div class={isOrdered ? "stack" : "placement"}>
      {isOrdered ? (
        <div
          class="ranges"
          role="img"
          aria-label={`${plural(parts.length, "range")} of keys in order`}
        >
          {table.ranges.map(({ first, shard }) => (
            <span
              key={first}
              style={{
                background: colorOf(shard - 1),
                opacity: found && found.shard !== shard ? 0.25 : 1,
              }}
            />
          ))}
        </div>
      ) : (
        <Ring table={table} parts={parts} found={found} />
      )}
      <div class="stack">
        <Rows
          label="Shards"
          head={["Shard", "Keys", ...(isOrdered ? [] : ["Share"]), "Leader", "Replicas"]}
        >
          {shown.map((part) => {
            const shard = status.shards.find(({ id }) => id === part.shard);
            return (
              <tr key={part.shard} class={found?.shard === part.shard ? "selected" : undefined}>
                <th scope="row">
                  <span class="dot" style={{ background: colorOf(part.shard - 1) }} />
                  <a href={href("raft", { shard: String(part.shard) })}>Shard {part.shard}</a>
                </th>
                <td>{describe(part, table)}</td>
                {!isOrdered && <td>{(part.share * 100).toFixed(1)} %</td>}
                <td>{optional(shard?.leader, (node) => `Node ${node}`)}</td>
                <td>{shard ? numbers(shard.replicas) : NONE}</td>
              </tr>
            );
          })}
        </Rows>
        {pager}
      </div>
    </div>
  );
}

export function Placement({
  keyspace,
  status,
  base,
}: {
  keyspace: Keyspace;
  status: Status;
  base: string;
}) {
  const [key, setKey] = useState("");
  const revision = `${base} ${status.map_version}`;
  const ask = <T,>(route: string) => requestJson<T>(base, keyspacePath(keyspace.name, route));
  const table = useLoad("placement", () => ask<Table>("placement"), { revision });
  const location = useLoad(
    key === "" ? null : "location",
    () => ask<KeyLocation>(`locate?for=${toPercent(key)}`),
    {
      revision: `${revision} ${key}`,
    },
  );
  const leader = status.shards.find(({ id }) => id === location.data?.shard)?.leader;
  return (
    <Card title={keyspace.placement === "ranges" ? "Key ranges" : "Hash ring"}>
      <div class="toolbar locate">
        <TextField
          label="Where does a key live?"
          value={key}
          placeholder="user:42"
          onInput={setKey}
        />
        <div role="status">
          {key !== "" && (
            <Await of={location}>
              {({ shard, point, replicas }) => (
                <Facts
                  of={{
                    ...(keyspace.placement === "slots" && point !== null && { Slot: point }),
                    Shard: <a href={href("raft", { shard: String(shard) })}>Shard {shard}</a>,
                    Leader: optional(leader, (node) => `Node ${node}`),
                    Replicas: numbers(replicas),
                    Value: (
                      <a href={href("keys", { keyspace: keyspace.name, key: toPercent(key) })}>
                        Open
                      </a>
                    ),
                  }}
                />
              )}
            </Await>
          )}
        </div>
      </div>
      <Await of={table}>
        {(data) => <Parts table={data} status={status} found={location.data} />}
      </Await>
    </Card>
  );
}
