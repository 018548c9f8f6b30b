// Every replica's copy of a key, side by side, with the writes that are still on their way to it.

import type { ComponentChildren } from "preact";
import { toPercent } from "../../api/bytes";
import { keyspacePath, requestJson } from "../../api/http";
import type { KeyLocation, Replica } from "../../api/types";
import type { Member } from "../../state/cluster";
import { type ByNode, fresh, useEach, useLoad, useLoadEach } from "../../state/poll";
import { href } from "../../state/route";
import { compareNodes, nodeName, nodeTitle, shardNoun, shardTitle } from "../../state/terms";
import { capitalize, NONE, plural, time } from "../../ui/format";
import { Badge, Card, Data, Empty, Failure } from "../../ui/widgets";
import type { KeyProps } from "./context";
import { type Copy, type Holdings, inspect, loadHoldings } from "./own_copy";

const INTERVAL_MS = 1000;
/** Any node may hold hints, so a large cluster is asked less often. */
const INTERVAL_PER_NODE_MS = 100;

function isSame(a?: Copy, b?: Copy): boolean {
  return a?.digest && b?.digest ? a.digest === b.digest : a?.version === b?.version;
}

function Pending(props: {
  node: number;
  noun: string;
  holdings: ByNode<Holdings>;
  replicas: ByNode<Replica>;
}) {
  return (
    <>
      {Object.entries(props.holdings).map(([from, loaded]) => {
        const hint = fresh(loaded)?.hints.find(({ target }) => target === props.node);
        return (
          hint && (
            <p key={from} class="pending small">
              Hint at {nodeName(Number(from))}:{" "}
              {hint.holds === "deleted" ? (
                <i>a deletion</i>
              ) : (
                <Data of={hint.text ?? ""} limit={60} />
              )}
            </p>
          )
        );
      })}
      {Object.entries(props.replicas).map(([from, loaded]) => {
        const writes =
          fresh(loaded)?.leaderless?.backlog.find(({ node }) => node === props.node)?.writes ?? 0;
        return (
          writes > 0 && (
            <p key={from} class="pending small">
              Queued at {nodeName(Number(from))}: {plural(writes, "write")} to this {props.noun}
            </p>
          )
        );
      })}
    </>
  );
}

function Column(props: {
  node: number;
  copy?: Copy;
  error?: string;
  isNewest: boolean;
  children: ComponentChildren;
}) {
  const { node, copy, error, isNewest } = props;
  return (
    <li>
      <div class="spread">
        <strong>{nodeTitle(node)}</strong>
        {copy && (isNewest ? <Badge>{copy.holds}</Badge> : <Badge tone="warn">differs</Badge>)}
        {!copy && <Badge tone="bad">no answer</Badge>}
      </div>
      {copy?.text && <pre>{copy.text}</pre>}
      {error !== undefined && <p class="muted small">{capitalize(error)}</p>}
      {copy && (
        <p class="muted small">
          {copy.written_ms
            ? `${copy.holds === "deleted" ? "Deleted" : "Written"} ${time(copy.written_ms)}`
            : "Holds nothing"}
          <br />
          {copy.ringTime === undefined ? "Version" : "Time"}{" "}
          <span class="data">{String(copy.ringTime ?? (copy.version || NONE))}</span>
        </p>
      )}
      {props.children}
    </li>
  );
}

export function Copies(props: KeyProps & { members: Member[] }) {
  const { scope, name, members } = props;
  const { base, keyspace } = scope.reads;
  const isLeaderless = scope.keyspace.engine === "leaderless";
  const options = { intervalMs: 2 * INTERVAL_MS, revision: `${scope.revision} ${base}` };
  // The asked node supplies the versions of replicas that this browser cannot reach.
  const asked = useLoad("inspection", () => inspect(props, base), options);
  const locate = () =>
    requestJson<KeyLocation>(base, keyspacePath(keyspace, `locate?for=${toPercent(name)}`));
  const location = useLoad(members.length > 0 ? "location" : null, locate, options).data;
  const nodes = (location?.replicas ?? asked.data?.map(({ node }) => node) ?? []).toSorted(
    compareNodes,
  );
  const holders = members.filter(({ number }) => nodes.includes(number));
  const sources = isLeaderless ? members : holders;
  const intervalMs = Math.max(INTERVAL_MS, sources.length * INTERVAL_PER_NODE_MS);
  const holdings = useLoadEach(
    sources,
    `${scope.revision}`,
    (member) => loadHoldings(props, member),
    intervalMs,
  );
  const replicas = useEach<Replica>(
    isLeaderless && location ? holders : [],
    `/v1/cluster/shards/${location?.shard}`,
    INTERVAL_MS,
  );
  const copies = nodes.map(
    (node): Copy | undefined =>
      fresh(holdings[node])?.copy ??
      fresh(asked)?.find((one) => one.node === node && one.error === undefined),
  );
  const known = copies.flatMap((copy) => copy ?? []);
  const [newest] = known.toSorted((a, b) =>
    (b.version ?? "").localeCompare(a.version ?? "", "en", { numeric: true }),
  );
  const agree = known.every((copy) => isSame(copy, newest));
  if (asked.isForbidden) {
    return (
      <Card title="Replicas">
        <Empty title="No permission">This user may not read the key.</Empty>
      </Card>
    );
  }
  return (
    <Card
      title="Replicas"
      aside={
        <>
          {location && (
            <a href={href("raft", { shard: String(location.shard) })}>
              {shardTitle(location.shard)}
            </a>
          )}
          {known.length > 0 && (
            <Badge tone={agree && known.length === nodes.length ? "good" : "warn"}>
              {agree ? `${known.length} of ${nodes.length} agree` : "copies differ"}
            </Badge>
          )}
        </>
      }
    >
      {known.length === 0 && <Failure error={asked.error} />}
      <ul class="copies">
        {nodes.map((node, i) => (
          <Column
            key={node}
            node={node}
            copy={copies[i]}
            error={holdings[node]?.error}
            isNewest={isSame(copies[i], newest)}
          >
            <Pending
              node={node}
              noun={shardNoun(keyspace)}
              holdings={holdings}
              replicas={replicas}
            />
          </Column>
        ))}
      </ul>
      {Object.values(holdings).some((one) => fresh(one)?.hasMoreHints) && (
        <p class="muted small">Only the newest hints were searched for this key.</p>
      )}
    </Card>
  );
}
