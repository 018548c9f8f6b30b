// One shard, live. Each replica is asked itself, so both sides of a partition show.

import { useMemo } from "preact/hooks";
import type { RaftReplica, Replica } from "../../api/types";
import { type Loaded, useEach } from "../../state/poll";
import { navigate } from "../../state/route";
import { count, duration, optional } from "../../ui/format";
import { Badge, Card, Empty, Facts, type Option, Select } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { Elections } from "./elections";
import { Leaderless } from "./leaderless";
import { Logs } from "./logs";
import { RoleBadge } from "./role";

const INTERVAL_MS = 400;
const MAP: Option = ["", "(cluster map)"];

function summaryOf(raft: RaftReplica, progress?: RaftReplica["followers"][number]): string {
  if (progress?.state === "snapshot") return "Receiving a snapshot from the leader.";
  if (progress?.match === 0) return "The leader has not heard from it in this term.";
  if (progress) return `The leader knows that it has index ${count(progress.match)}.`;
  if (raft.role !== "leader") return "No leader answers this page.";
  return raft.quiet ? "Idle: it sends no heartbeats." : "Replicating to its followers.";
}

function ReplicaCard(props: { node: number; loaded?: Loaded<Replica>; leader?: RaftReplica }) {
  const { data, error, at } = props.loaded ?? {};
  const raft = data?.raft;
  const progress = props.leader?.followers.find(({ node }) => node === props.node);
  const badge =
    error !== undefined ? <Badge tone="bad">no answer</Badge> : raft && <RoleBadge of={raft} />;
  return (
    <Card
      title={`Node ${props.node}`}
      aside={badge}
      class={error === undefined ? `replica ${raft?.role}` : "replica silent"}
    >
      {raft ? (
        <Facts
          of={{
            Term: count(raft.term),
            "Voted for": optional(raft.voted_for, (node) => `Node ${node}`),
            Leader: optional(raft.leader, (node) => `Node ${node}`),
            "Last index": count(raft.last),
            Commit: count(raft.commit),
            Applied: count(raft.applied),
          }}
        />
      ) : (
        <Empty title={error !== undefined ? "Not reachable" : data ? "No replica yet" : "Loading…"}>
          {error}
        </Empty>
      )}
      {raft && (
        <p class="muted small">
          {error !== undefined
            ? `Last seen ${duration(Date.now() - (at ?? 0))} ago.`
            : summaryOf(raft, progress)}
        </p>
      )}
    </Card>
  );
}

export function Raft(props: ViewProps) {
  const { status, members, params } = props;
  const groups = [...status.shards, ...(status.map_group ? [status.map_group] : [])];
  const shard = groups.find(({ id }) => String(id) === params.shard) ?? groups[0];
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
          label="Shard"
          value={String(shard?.id)}
          options={
            shard?.id === 0
              ? ["0"]
              : status.shards
                  .filter((one) => one.keyspace === shard?.keyspace)
                  .map(({ id }) => String(id))
          }
          onChange={open}
        />
      </>
    );
  }, [status, shard]);
  if (!shard) return <Empty title="No shards">The cluster has not formed yet.</Empty>;
  const nodes = shard.replicas.toSorted((a, b) => a - b);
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
                Leader: leader ? `Node ${leader.node}` : "none",
                Term: optional(leader?.term, count),
              }),
              Majority: `${Math.floor(shard.replicas.length / 2) + 1} of ${shard.replicas.length}`,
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
          <div class="grid thirds">
            {nodes.map((node) => (
              <ReplicaCard key={node} node={node} loaded={replicas[node]} leader={leader} />
            ))}
          </div>
          <Logs nodes={nodes} replicas={replicas} />
          <Elections key={shard.id} nodes={nodes} replicas={replicas} />
        </>
      )}
    </>
  );
}
