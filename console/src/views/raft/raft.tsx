// One shard, live. Each replica is asked itself, so both sides of a partition show.

import { useMemo } from "preact/hooks";
import type { Replica } from "../../api/types";
import { useEach } from "../../state/poll";
import { href, navigate } from "../../state/route";
import { compareNodes, mainShard, nodeTitle, shardLabel, shardNoun } from "../../state/terms";
import { capitalize, count, optional } from "../../ui/format";
import { Empty, Facts, type Option, Select } from "../../ui/widgets";
import { LAB_KEYSPACES } from "../lab/keyspaces";
import type { ViewProps } from "../view";
import { Differences } from "./differences";
import { Elections } from "./elections";
import { Group } from "./group";
import { Leaderless } from "./leaderless";

const INTERVAL_MS = 400;
const MAP: Option = ["", "(cluster map)"];

export function Raft(props: ViewProps) {
  const { status, members, params } = props;
  const groups = [...status.shards, ...(status.map_group ? [status.map_group] : [])];
  const shard =
    params.shard === undefined
      ? (mainShard(status, LAB_KEYSPACES.raft) ?? groups[0])
      : groups.find(({ id }) => String(id) === params.shard);
  const holders = members.filter(({ number }) => shard?.replicas.includes(number));
  const replicas = useEach<Replica>(holders, `/v1/cluster/shards/${shard?.id}`, INTERVAL_MS);
  const pickers = useMemo(() => {
    const open = (id?: number | string) => navigate("raft", { shard: String(id ?? 0) });
    return (
      <>
        <Select
          label="Keyspace"
          value={shard?.keyspace ?? ""}
          options={[...status.keyspaces.map(({ name }) => name), MAP]}
          onChange={(name) => open(status.shards.find(({ keyspace }) => keyspace === name)?.id)}
        />
        <Select
          label={capitalize(shardNoun(shard?.keyspace))}
          value={String(shard?.id)}
          options={
            shard?.id === 0
              ? ["0"]
              : status.shards
                  .filter((one) => one.keyspace === shard?.keyspace)
                  .map(({ id }): Option => [String(id), shardLabel(id)])
          }
          onChange={open}
        />
      </>
    );
  }, [status, shard]);
  if (groups.length === 0) return <Empty title="No shards">The cluster has not formed yet.</Empty>;
  if (!shard) {
    return (
      <Empty title="No such shard">
        The cluster has no shard {params.shard}. <a href={href("raft")}>Choose another.</a>
      </Empty>
    );
  }
  const nodes = shard.replicas.toSorted(compareNodes);
  const engine = status.keyspaces.find(({ name }) => name === shard.keyspace)?.engine ?? "raft";
  // Of two that think they lead, the one with the higher term does.
  const [leader] = shard.replicas
    .flatMap((node) => {
      const { data, error } = replicas[node] ?? {};
      return error === undefined && data?.raft?.role === "leader" ? [{ node, ...data.raft }] : [];
    })
    .sort((a, b) => b.term - a.term);
  return (
    <>
      <div class="toolbar">
        {pickers}
        <div role="status">
          <Facts
            of={{
              Engine: engine,
              ...(engine === "raft" && {
                "Leader now": leader ? nodeTitle(leader.node) : "none",
                "Term now": optional(leader?.term, count),
                Majority: `${Math.floor(shard.replicas.length / 2) + 1} of ${shard.replicas.length}`,
              }),
            }}
          />
        </div>
      </div>
      {engine === "leaderless" ? (
        <Leaderless
          shard={shard}
          holders={holders}
          replicas={replicas}
          isAdmin={props.session.admin}
        />
      ) : (
        <>
          <Group
            key={`group ${shard.id}`}
            {...props}
            shard={shard}
            holders={holders}
            replicas={replicas}
            leader={leader}
          />
          <Differences />
          <Elections key={shard.id} nodes={nodes} replicas={replicas} />
        </>
      )}
    </>
  );
}
