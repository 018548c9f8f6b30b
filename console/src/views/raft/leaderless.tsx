// A leaderless shard: what each replica still has to send, repairs, and lost conflicts.

import { fromPercent } from "../../api/bytes";
import type { Conflicts, Replica, Shard, Status } from "../../api/types";
import { type Member, pace } from "../../state/cluster";
import { type ByNode, type Loaded, useEach } from "../../state/poll";
import { href } from "../../state/route";
import { clientValue, keyName, nodeName, nodeTitle } from "../../state/terms";
import { count, duration, NONE, optional, plural, size, time } from "../../ui/format";
import { Badge, Card, Data, Empty, Facts, Table, usePages } from "../../ui/widgets";

function ReplicaCard({ node, loaded = {} }: { node: number; loaded?: Loaded<Replica> }) {
  const copy = loaded.data?.leaderless;
  const badge =
    loaded.error !== undefined ? (
      <Badge tone="bad">no answer</Badge>
    ) : (
      copy && (
        <Badge tone={copy.complete ? "good" : "warn"}>
          {copy.complete ? "serving" : "filling"}
        </Badge>
      )
    );
  return (
    <Card
      title={nodeTitle(node)}
      aside={badge}
      class={loaded.error === undefined ? "replica" : "replica silent"}
    >
      {!copy && (
        <Empty
          title={
            loaded.error !== undefined
              ? "Not reachable"
              : loaded.data
                ? "No replica yet"
                : "Loading…"
          }
        />
      )}
      {copy && <Facts of={{ Applied: count(copy.applied), Tombstones: count(copy.tombstones) }} />}
      <ul class="rows">
        {copy?.backlog
          .toSorted((a, b) => a.node - b.node)
          .map((peer) => (
            <li key={peer.node}>
              <span class="muted">Backlog for {nodeName(peer.node)}</span>
              {peer.writes === 0 ? (
                <Badge tone={peer.reachable ? "good" : "warn"}>
                  {peer.reachable ? "none" : "none, unreachable"}
                </Badge>
              ) : (
                <Badge tone={peer.reachable ? "accent" : "warn"}>
                  {plural(peer.writes, "write")}, {size(peer.bytes)}, {duration(peer.age_ms)} old
                </Badge>
              )}
            </li>
          ))}
      </ul>
    </Card>
  );
}

function Repair({ holders }: { holders: Member[] }) {
  const statuses = useEach<Status>(holders, "/status", pace(3000));
  return (
    <Card title="Repair" aside="All leaderless shards of each node, since its start">
      <Table
        label="Repair"
        head={["Node", "Comparisons", "Keys repaired", "Keys that still differ", "Conflicts won"]}
      >
        {holders.map(({ number }) => {
          const totals = statuses[number]?.data?.leaderless;
          return (
            <tr key={number}>
              <th scope="row">{nodeTitle(number)}</th>
              <td>{optional(totals?.comparisons, count)}</td>
              <td>{optional(totals?.repairs, count)}</td>
              <td>{optional(totals?.differing, count)}</td>
              <td>{optional(totals?.conflicts, count)}</td>
            </tr>
          );
        })}
      </Table>
    </Card>
  );
}

function ConflictList({
  keyspace,
  holders,
  isAdmin,
}: {
  keyspace: string;
  holders: Member[];
  isAdmin: boolean;
}) {
  const answers = useEach<Conflicts>(isAdmin ? holders : [], "/v1/cluster/conflicts", 2000);
  const all = Object.values(answers)
    .flatMap((answer) => answer?.data?.conflicts ?? [])
    .filter((conflict) => conflict.keyspace === keyspace)
    .sort((a, b) => b.unix_ms - a.unix_ms);
  const [shown, pager] = usePages(all, 8);
  return (
    <Card title="Conflicts" aside={`All shards of ${keyspace}`}>
      {!isAdmin && <Empty title="No permission">Conflicts are for administrators.</Empty>}
      {isAdmin && all.length === 0 && (
        <Empty title="No conflicts">A write that loses to a concurrent one appears here.</Empty>
      )}
      {all.length > 0 && (
        <Table label="Conflicts" head={["Time", "Key", "Winner", "Loser", "Lost value"]}>
          {shown.map(({ unix_ms, key, won, lost }) => (
            <tr key={`${unix_ms} ${key} ${won.node} ${lost.node}`}>
              <td>{time(unix_ms)}</td>
              <td>
                <a href={href("keys", { keyspace, key })}>
                  <Data of={keyName(keyspace, fromPercent(key))} limit={60} />
                </a>
              </td>
              <td>{nodeTitle(won.node)}</td>
              <td>{nodeTitle(lost.node)}</td>
              <td>
                {lost.deleted ? (
                  <i>a deletion</i>
                ) : (
                  <Data
                    of={clientValue(
                      keyspace,
                      lost.value_base64 ? { base64: lost.value_base64 } : lost.value,
                    )}
                    limit={60}
                  />
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {pager}
    </Card>
  );
}

export function Leaderless(props: {
  shard: Shard;
  holders: Member[];
  replicas: ByNode<Replica>;
  isAdmin: boolean;
}) {
  const { shard, holders, replicas, isAdmin } = props;
  return (
    <>
      <div class="grid thirds">
        {holders.map(({ number: node }) => (
          <ReplicaCard key={node} node={node} loaded={replicas[node]} />
        ))}
      </div>
      <Repair holders={holders} />
      <ConflictList keyspace={shard.keyspace ?? NONE} holders={holders} isAdmin={isAdmin} />
    </>
  );
}
