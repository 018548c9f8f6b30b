// Nodes by shards, with leaders, lag and moves.

import { useState } from "preact/hooks";
import { requestJson } from "../../api/http";
import type { ClusterMap, Keyspace, Lags, Shard, Status } from "../../api/types";
import { type Member, pace } from "../../state/cluster";
import { fresh, useEach, useLoad } from "../../state/poll";
import { href } from "../../state/route";
import { nodeNoun, nodeTitle, shardLabel, shardNoun, shardTitle } from "../../state/terms";
import { capitalize, compact, plural } from "../../ui/format";
import { Card, Check, Empty, Scroll, usePages } from "../../ui/widgets";

const KINDS = {
  leader: ["L", "leader"],
  replica: ["●", "replica"],
  lagging: ["250", "entries behind"],
  arriving: ["+", "moving in"],
  leaving: ["−", "moving out"],
  down: ["×", "unreachable"],
} as const;
type Kind = keyof typeof KINDS;

/** Under load a follower is always a few entries behind. */
const LAG_NORMAL = 100;

function kindOf(shard: Shard, target: number[], member: Member, lag: number): Kind | undefined {
  const isWanted = target.includes(member.number);
  if (!shard.replicas.includes(member.number)) return isWanted ? "arriving" : undefined;
  if (member.state === "unreachable") return "down";
  if (!isWanted) return "leaving";
  if (shard.leader === member.number) return "leader";
  return lag > LAG_NORMAL ? "lagging" : "replica";
}

function Cell({ kind, lag }: { kind?: Kind; lag: number }) {
  if (kind === undefined) return <td />;
  const behind = lag > 0 ? `, ${plural(lag, "entry", "entries")} behind` : "";
  const text = (kind === "lagging" ? "replica" : KINDS[kind][1]) + behind;
  const showsLag = kind === "lagging" || (kind === "replica" && lag > 0);
  return (
    <td>
      <span class={`cell ${kind}`} role="img" aria-label={text} title={text}>
        {showsLag ? compact(Number(lag.toPrecision(2))) : KINDS[kind][0]}
      </span>
    </td>
  );
}

export function Matrix(props: {
  keyspace: Keyspace;
  status: Status;
  members: Member[];
  base: string;
}) {
  const { keyspace, status, members, base } = props;
  const [onlyTroubled, setOnlyTroubled] = useState(false);
  const map = useLoad("map", () => requestJson<ClusterMap>(base, "/v1/cluster"), {
    revision: `${base} ${status.map_version}`,
  });
  const targets = new Map(map.data?.shards.map((shard) => [shard.id, shard.target]));
  const lags = new Map<string, number>();
  const answers = useEach<Lags>(members, "/v1/cluster/lag", pace(1000));
  for (const answer of Object.values(answers)) {
    for (const { shard, node, entries } of fresh(answer)?.lag ?? []) {
      lags.set(`${shard} ${node}`, (lags.get(`${shard} ${node}`) ?? 0) + entries);
    }
  }
  const cellOf = (shard: Shard, member: Member) => {
    const lag = lags.get(`${shard.id} ${member.number}`) ?? 0;
    const target = targets.get(shard.id);
    return { lag, kind: kindOf(shard, target?.length ? target : shard.replicas, member, lag) };
  };
  const isTroubled = (shard: Shard) =>
    (keyspace.engine === "raft" && shard.leader === null) ||
    members.some(
      (member) => !["leader", "replica", undefined].includes(cellOf(shard, member).kind),
    );
  const noun = shardNoun(keyspace.name);
  const title = `${capitalize(nodeNoun())}s by ${noun}s`;
  const kinds = Object.entries(KINDS).filter(
    ([kind]) => kind !== "leader" || keyspace.engine === "raft",
  );
  const all = status.shards.filter((shard) => shard.keyspace === keyspace.name);
  const [shards, pager] = usePages(onlyTroubled ? all.filter(isTroubled) : all, 28);
  return (
    <Card
      title={title}
      aside={
        <Check checked={onlyTroubled} onChange={setOnlyTroubled}>
          Only {noun}s that lag, move or lack a {nodeNoun()}
        </Check>
      }
    >
      {shards.length === 0 ? (
        <Empty title="Every shard is in place and up to date" />
      ) : (
        <Scroll label={title}>
          <table class="matrix">
            <thead>
              <tr>
                <th scope="col">{capitalize(noun)}</th>
                {shards.map(({ id }) => (
                  <th scope="col" key={id}>
                    <a href={href("raft", { shard: String(id) })} aria-label={shardTitle(id)}>
                      {shardLabel(id)}
                    </a>
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {members.map((member) => (
                <tr key={member.number}>
                  <th scope="row">{nodeTitle(member.number)}</th>
                  {shards.map((shard) => (
                    <Cell key={shard.id} {...cellOf(shard, member)} />
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </Scroll>
      )}
      <ul class="legend">
        {kinds.map(([kind, [mark, text]]) => (
          <li key={kind}>
            <span class={`cell ${kind}`} aria-hidden="true">
              {mark}
            </span>
            {text}
          </li>
        ))}
      </ul>
      {pager}
    </Card>
  );
}
