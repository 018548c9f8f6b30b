// The busiest, most contended and largest keys of all nodes, the load of each user, and the
// keyspaces' sizes, hit ratios and quotas.

import { fromPercent } from "../../api/bytes";
import type { RankedKey, TopKeys } from "../../api/types";
import { fresh, useEach } from "../../state/poll";
import { keyName } from "../../state/terms";
import { count, numbers, size } from "../../ui/format";
import { Card, Data, Empty, Notice, Table, usePages } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { Eviction } from "./eviction";
import { Users } from "./users";

const UNITS = { requests_per_second: "Requests per second", conflicts: "Conflicts", bytes: "Size" };
type Unit = keyof typeof UNITS;

/** Counts of different nodes add up. Sizes are those of replicas, so the highest counts. */
function merge(rows: RankedKey[], unit: Unit) {
  const merged = new Map<string, RankedKey & { id: string; amount: number }>();
  for (const [place, row] of rows.entries()) {
    const hiddenId = unit === "bytes" ? row.bytes : place;
    const id = JSON.stringify([row.keyspace, row.key === null ? hiddenId : row.key]);
    const old = merged.get(id)?.amount ?? 0;
    const own = row[unit] ?? 0;
    merged.set(id, { ...row, id, amount: unit === "bytes" ? Math.max(old, own) : old + own });
  }
  return [...merged.values()].sort((a, b) => b.amount - a.amount);
}

function Ranking(props: { title: string; aside: string; rows: RankedKey[]; unit: Unit }) {
  const { title, unit } = props;
  const [shown, pager] = usePages(merge(props.rows, unit), 10);
  const hasKeys = shown[0]?.key !== undefined;
  return (
    <Card title={title} aside={props.aside}>
      {shown.length === 0 ? (
        <Empty title="None" />
      ) : (
        <Table label={title} head={[...(hasKeys ? ["Key"] : []), "Keyspace", UNITS[unit]]}>
          {shown.map((row) => (
            <tr key={row.id}>
              {row.key !== undefined && (
                <td>
                  {row.key === null ? (
                    <i class="muted">hidden</i>
                  ) : (
                    <Data of={keyName(row.keyspace, fromPercent(row.key))} />
                  )}
                  {row.type && <span class="muted"> {row.type}</span>}
                </td>
              )}
              <td>{row.keyspace}</td>
              <td>{unit === "bytes" ? size(row.amount) : count(row.amount)}</td>
            </tr>
          ))}
        </Table>
      )}
      {pager}
    </Card>
  );
}

function HitRatios({ status }: ViewProps) {
  const reads = Object.entries(status.keyspace_reads ?? {});
  const [shown, pager] = usePages(reads, 10);
  return (
    <Card title="Hit ratios" aside={`Since node ${status.self} started`}>
      {reads.length === 0 ? (
        <Empty title="No key has been read" />
      ) : (
        <Table label="Hit ratios" head={["Keyspace", "Hit ratio", "Hits", "Misses"]}>
          {shown.map(([name, { hits, misses }]) => (
            <tr key={name}>
              <td>{name}</td>
              <td>{((100 * hits) / (hits + misses)).toFixed(1)} %</td>
              <td>{count(hits)}</td>
              <td>{count(misses)}</td>
            </tr>
          ))}
        </Table>
      )}
      {pager}
    </Card>
  );
}

export function Usage(props: ViewProps) {
  const { members } = props;
  const nodes = useEach<TopKeys>(members, "/v1/cluster/top-keys", 1500);
  const pages = members.flatMap(({ number }) => fresh(nodes[number]) ?? []);
  const failed = members.map(({ number }) => number).filter((number) => nodes[number]?.error);
  const scanned = Math.min(100, ...pages.map((page) => page.scanned_percent));
  const sizes = pages.flatMap((page) => page.keyspaces);
  if (pages.length === 0 && failed.length === 0) return <Empty title="Loading…" />;
  return (
    <>
      {failed.length > 0 && (
        <Notice tone="warn">Nodes that do not answer are left out: {numbers(failed)}.</Notice>
      )}
      <div class="grid halves">
        <Ranking
          title="Busiest keys"
          aside="Sampled over 10 to 20 s"
          rows={pages.flatMap((page) => page.busiest)}
          unit="requests_per_second"
        />
        <Ranking
          title="Most contended keys"
          aside="In the last 30 to 60 s"
          rows={pages.flatMap((page) => page.contended)}
          unit="conflicts"
        />
        <Ranking
          title="Largest keys"
          aside={scanned < 100 ? `${scanned} % searched` : "Estimated"}
          rows={pages.flatMap((page) => page.largest)}
          unit="bytes"
        />
        <Ranking title="Keyspaces" aside="Stored in one replica" rows={sizes} unit="bytes" />
      </div>
      <Users {...props} />
      <HitRatios {...props} />
      <Eviction {...props} />
    </>
  );
}
