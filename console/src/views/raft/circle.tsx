// A Raft group as a circle of nodes, with their links and the message of the current step.

import { nodeLabel, nodeName, nodeTitle } from "../../state/terms";
import { count, optional } from "../../ui/format";
import { Badge } from "../../ui/widgets";
import type { Recorded } from "./recording";
import { RoleBadge } from "./role";
import type { Frame, Step } from "./steps";
import { LiveTimer, Timer } from "./timer";

/** In percent of the drawing. */
interface Point {
  x: number;
  y: number;
}

function between(a: Point, b: Point, fraction: number): Point {
  return { x: a.x + (b.x - a.x) * fraction, y: a.y + (b.y - a.y) * fraction };
}

function styleAt({ x, y }: Point) {
  return { left: `${x}%`, top: `${y}%` };
}

function lineOf(a: Point, b: Point) {
  return { x1: `${a.x}%`, y1: `${a.y}%`, x2: `${b.x}%`, y2: `${b.y}%` };
}

function Message({ step, from, to }: { step: Step; from: Point; to: Point }) {
  const start = styleAt(from);
  const angle = `${Math.atan2(to.y - from.y, to.x - from.x)}rad`;
  const end = between(from, to, step.message?.hasArrived ? 0.55 : 0.45);
  return (
    <span
      class={`message ${step.message?.reject ? "bad" : "accent"}`}
      aria-hidden="true"
      style={{ ...styleAt(end), "--left": start.left, "--top": start.top }}
    >
      <span style={{ rotate: angle }}>→</span> {step.message?.kind.replace(/.*-reply/, "reply")}
    </span>
  );
}

export function Circle(props: {
  nodes: number[];
  frame: Frame;
  step?: Step;
  traces: Map<number, Recorded>;
  selected: number[];
  /** `adds`: the click was with Shift or Ctrl. */
  onSelect: (node: number, adds: boolean) => void;
  /** Absent if links cannot be changed. */
  onLink?: (a: number, b: number, isCut: boolean) => void;
}) {
  const { nodes, frame, step, onLink } = props;
  const pointOf = (node: number): Point => {
    const angle = (2 * Math.PI * nodes.indexOf(node)) / nodes.length;
    return { x: 50 + 39 * Math.sin(angle), y: (nodes.length % 2 ? 52 : 50) - 41 * Math.cos(angle) };
  };
  const links = nodes.flatMap((a, i) =>
    nodes.slice(i + 1).map((b, distance) => ({
      a,
      b,
      id: `${a} ${b}`,
      isCut: frame.cutLinks.some((pair) => pair.includes(a) && pair.includes(b)),
      // Diameters cross at their middles.
      handle: between(pointOf(a), pointOf(b), 2 * (distance + 1) === nodes.length ? 0.38 : 0.5),
    })),
  );
  const actor = step?.node ?? 0;
  const flights = (step?.message?.peers ?? [])
    .filter((peer) => nodes.includes(peer) && nodes.includes(actor))
    .map((peer) => ({
      id: `${step?.atUs} ${peer}`,
      from: pointOf(step?.message?.hasArrived ? peer : actor),
      to: pointOf(step?.message?.hasArrived ? actor : peer),
    }));
  return (
    <div class="circle">
      <svg aria-hidden="true">
        {links.map(({ a, b, id, isCut }) => (
          <line key={id} class={isCut ? "cut" : undefined} {...lineOf(pointOf(a), pointOf(b))} />
        ))}
        {flights.map(({ id, from, to }) => (
          <line key={id} class="flight" {...lineOf(from, to)} />
        ))}
      </svg>
      {nodes.map((node) => {
        const replica = frame.replicas[node];
        const trouble = frame.troubles[node];
        return (
          <button
            key={node}
            type="button"
            class={`peer ${trouble ? "silent" : (replica?.role ?? "")} ${node === actor ? "acting" : ""}`}
            style={styleAt(pointOf(node))}
            aria-pressed={props.selected.includes(node)}
            onClick={(event) =>
              props.onSelect(node, event.shiftKey || event.ctrlKey || event.metaKey)
            }
          >
            <strong>{nodeTitle(node)}</strong>
            {trouble ? (
              <Badge tone="bad">{trouble}</Badge>
            ) : replica ? (
              <RoleBadge of={replica} />
            ) : (
              <Badge>{step ? "no record" : "no replica"}</Badge>
            )}
            {replica && (
              <small>
                term {count(replica.term)} · vote {optional(replica.voted_for, nodeLabel)}
              </small>
            )}
            {!trouble &&
              (step ? <Timer of={step.timers[node]} /> : <LiveTimer of={props.traces.get(node)} />)}
          </button>
        );
      })}
      {onLink &&
        links.map(({ a, b, id, isCut, handle }) => {
          const label = `${isCut ? "Restore" : "Cut"} the link between ${nodeName(a)} and ${nodeName(b)}`;
          return (
            <button
              key={id}
              type="button"
              class={isCut ? "link cut" : "link"}
              style={styleAt(handle)}
              aria-label={label}
              title={label}
              onClick={() => onLink(a, b, isCut)}
            />
          );
        })}
      {step &&
        flights.map(({ id, from, to }) => <Message key={id} step={step} from={from} to={to} />)}
    </div>
  );
}
