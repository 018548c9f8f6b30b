// The ring or the ranges of a keyspace, and where a typed key lives.

import { useMemo, useState } from "preact/hooks";
import { display, toPercent } from "../../api/bytes";
import { keyspacePath, requestJson } from "../../api/http";
import type { KeyLocation, Keyspace, Status, Placement as Table } from "../../api/types";
import { fresh, useLoad } from "../../state/poll";
import { href } from "../../state/route";
import {
  compareNodes,
  encodingOf,
  nodeList,
  nodeTitle,
  shardNoun,
  shardTitle,
} from "../../state/terms";
import { capitalize, NONE, optional, plural } from "../../ui/format";
import { Await, Card, Facts, Table as Rows, TextField, usePages } from "../../ui/widgets";
import { type Arc, Ring } from "./ring";

interface Part {
  shard: number;
  share: number;
  ranges: Table["ranges"];
}

function pointCount({ ranges }: Table): number {
  return Number(ranges.at(-1)?.last ?? 0) + 1;
}

function partsOf(table: Table): Part[] {
  const total = pointCount(table);
  const parts = new Map<number, Part>();
  for (const range of table.ranges) {
    const part = parts.get(range.shard) ?? { shard: range.shard, share: 0, ranges: [] };
    part.share += (Number(range.last) + 1 - Number(range.first)) / total;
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

function Parts(props: { keyspace: Keyspace; table: Table; status: Status; found?: KeyLocation }) {
  const { keyspace, table, status, found } = props;
  const shards = new Map(status.shards.map((shard) => [shard.id, shard]));
  const parts = useMemo(() => partsOf(table), [table]).map((part) => ({
    ...part,
    replicas: shards.get(part.shard)?.replicas ?? [],
  }));
  const isScattered = table.ranges.length > parts.length;
  if (isScattered) parts.sort((a, b) => a.shard - b.shard);
  const [shown, pager] = usePages(
    parts,
    12,
    parts.findIndex(({ shard }) => shard === found?.shard),
  );
  const isRing = encodingOf(keyspace.name) === "ring";
  const hasShares = table.placement !== "ranges" || isRing;
  const hasLeaders = keyspace.engine === "raft";
  const noun = shardNoun(keyspace.name);
  const byOwners = (a: Arc, b: Arc) => nodeList(a.replicas).localeCompare(nodeList(b.replicas));
  return (
    <div class="placement">
      <Ring
        arcs={isScattered ? parts.toSorted(byOwners) : parts}
        nodes={status.nodes.map(({ number }) => number).sort(compareNodes)}
        noun={noun}
        hasShares={hasShares}
        found={found}
      />
      <div class="stack">
        <Rows
          label="Shards"
          head={[
            capitalize(noun),
            "Keys",
            ...(hasShares ? ["Share"] : []),
            ...(hasLeaders ? ["Leader"] : []),
            "Replicas",
          ]}
        >
          {shown.map((part) => (
            <tr key={part.shard} class={found?.shard === part.shard ? "selected" : undefined}>
              <th scope="row">
                <a href={href("raft", { shard: String(part.shard) })}>{shardTitle(part.shard)}</a>
              </th>
              <td>{isRing ? "by key mod 256" : describe(part, table)}</td>
              {hasShares && <td>{(part.share * 100).toFixed(1)} %</td>}
              {hasLeaders && <td>{optional(shards.get(part.shard)?.leader, nodeTitle)}</td>}
              <td>{nodeList(part.replicas) || NONE}</td>
            </tr>
          ))}
        </Rows>
        {pager}
        {isScattered && (
          <p class="muted small">
            The drawing joins each {noun}'s ranges into one arc, and sorts the arcs by owner.
          </p>
        )}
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
  const encoding = encodingOf(keyspace.name);
  const locate = encoding ? "/v1/cluster/profile/locate" : keyspacePath(keyspace.name, "locate");
  const location = useLoad(
    key === "" ? null : "location",
    () => requestJson<KeyLocation>(base, `${locate}?for=${toPercent(key)}`),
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
          placeholder={encoding === "ring" ? "137" : encoding ? "pet" : "user:42"}
          onInput={setKey}
        />
        <div role="status">
          {key !== "" && (
            <Await of={{ ...location, data: fresh(location) }}>
              {({ shard, point, replicas, key: stored = key }) => (
                <Facts
                  of={{
                    ...(keyspace.placement === "slots" && point !== null && { Slot: point }),
                    [capitalize(shardNoun(keyspace.name))]: (
                      <a href={href("raft", { shard: String(shard) })}>{shardTitle(shard)}</a>
                    ),
                    ...(keyspace.engine === "raft" && { Leader: optional(leader, nodeTitle) }),
                    Replicas: nodeList(replicas),
                    Value: (
                      <a href={href("keys", { keyspace: keyspace.name, key: toPercent(stored) })}>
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
        {(data) => (
          <Parts keyspace={keyspace} table={data} status={status} found={fresh(location)} />
        )}
      </Await>
    </Card>
  );
}
