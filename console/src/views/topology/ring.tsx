// A keyspace as a ring. The outer band has the shards, and each inner track what one node holds.

import type { KeyLocation } from "../../api/types";
import { nodeTitle, shardLabel, shardTitle } from "../../state/terms";
import { colorOf } from "../../ui/chart";
import { count, plural } from "../../ui/format";
import { Table, usePages } from "../../ui/widgets";

/** There are no more colours. In a larger cluster, the ring shows one page of the table. */
const TRACKS_MAX = 8;
const BAND_RADIUS = 92;
const TRACKS_OUTER = 84;
const TRACKS_INNER = 46;

/** A shard's keys as one arc, however many ranges they are in. */
export interface Arc {
  shard: number;
  share: number;
  replicas: number[];
}

/** The point at a fraction of the circle, clockwise from the top. */
function at(fraction: number, radius: number): string {
  const angle = fraction * 2 * Math.PI;
  return `${(radius * Math.sin(angle)).toFixed(2)} ${(-radius * Math.cos(angle)).toFixed(2)}`;
}

function pathOf({ from, share }: Arc & { from: number }, radius: number): string {
  const width = share - Math.min(0.003, share / 4);
  return `M${at(from, radius)}A${radius} ${radius} 0 ${width > 0.5 ? 1 : 0} 1 ${at(from + width, radius)}`;
}

/** Without `hasShares`, the arcs are ranges of unknown size. */
export function Ring(props: {
  arcs: Arc[];
  nodes: number[];
  noun: string;
  hasShares: boolean;
  found?: KeyLocation;
}) {
  const { noun, found } = props;
  const [nodes, pager] = usePages(props.nodes, TRACKS_MAX);
  let end = 0;
  const arcs = props.arcs.map((arc) => {
    end += arc.share;
    return { ...arc, from: end - arc.share };
  });
  const heldBy = (node: number) => arcs.filter(({ replicas }) => replicas.includes(node));
  const pitch = (TRACKS_OUTER - TRACKS_INNER) / nodes.length;
  const chosen = arcs.find(({ shard }) => shard === found?.shard);
  return (
    <div class="stack">
      <svg
        class="ring"
        viewBox="-100 -100 200 200"
        role="img"
        aria-label={`${plural(arcs.length, noun)} on a ring; the table below has their owners`}
      >
        {chosen && <path class="sector" d={pathOf(chosen, 71)} />}
        {arcs.map((arc) => (
          <path
            key={arc.shard}
            class={arc === chosen ? "band chosen" : "band"}
            d={pathOf(arc, BAND_RADIUS)}
          >
            <title>{shardTitle(arc.shard)}</title>
          </path>
        ))}
        {nodes.map((node, i) => (
          <path
            key={node}
            d={heldBy(node)
              .map((arc) => pathOf(arc, TRACKS_OUTER - pitch * (i + 0.5)))
              .join("")}
            stroke={colorOf(node - 1)}
            stroke-width={pitch - 1.5}
            opacity={found && !found.replicas.includes(node) ? 0.25 : 1}
          >
            <title>{nodeTitle(node)}</title>
          </path>
        ))}
        {found && <text y="-16">{noun}</text>}
        <text y="2" class="big">
          {found ? shardLabel(found.shard) : count(arcs.length)}
        </text>
        <text y="16">{found ? "has this key" : arcs.length === 1 ? noun : `${noun}s`}</text>
      </svg>
      <Table label="Owners" head={["Owner", "Holds", ...(props.hasShares ? ["Of all keys"] : [])]}>
        {nodes.map((node) => (
          <tr key={node} class={found?.replicas.includes(node) ? "selected" : undefined}>
            <th scope="row">
              <span class="dot" style={{ background: colorOf(node - 1) }} />
              {nodeTitle(node)}
            </th>
            <td>{plural(heldBy(node).length, noun)}</td>
            {props.hasShares && (
              <td>{count(100 * heldBy(node).reduce((sum, { share }) => sum + share, 0))} %</td>
            )}
          </tr>
        ))}
      </Table>
      {pager}
    </div>
  );
}
