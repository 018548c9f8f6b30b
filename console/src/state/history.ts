// What each node remembers of its recent past, fetched once and then extended by its cursor.

import { requestJson } from "../api/http";
import { type History, SAMPLE_MS, type Timed } from "../api/types";
import type { Member } from "./cluster";
import { type ByNode, useLoadEach } from "./poll";

export const HOUR_MS = 3_600_000;
/** A smaller difference between a node's clock and the browser's may be the time in transit. */
const SKEW_MIN_MS = 4000;
const EVENTS_MAX = 2048;

/** Its times are by the browser's clock, so that a node with a wrong clock lines up. */
export interface NodeHistory extends Pick<History, "cursor" | "samples" | "members" | "elections"> {
  startedMs: number;
  skewMs: number; // Add it to a time by the node's clock.
}

/** It outlives the view, and a restart of the node. */
const known = new Map<number, NodeHistory>();

function extend(old: NodeHistory | undefined, page: History): NodeHistory {
  const difference = Date.now() - page.unix_ms;
  const skewMs = Math.abs(difference) < SKEW_MIN_MS ? 0 : difference;
  // A cursor that went back has brought everything again.
  const kept = old && Number(old.cursor) <= Number(page.cursor) ? old : undefined;
  const joined = <T extends Timed>(before: T[] | undefined, added: T[], limit: number) =>
    [...(before ?? []), ...added.map((one) => ({ ...one, unix_ms: one.unix_ms + skewMs }))].slice(
      -limit,
    );
  return {
    cursor: page.cursor,
    startedMs: page.started_ms + skewMs,
    skewMs,
    samples: joined(kept?.samples, page.samples, HOUR_MS / SAMPLE_MS),
    members: joined(kept?.members, page.members, EVENTS_MAX),
    elections: joined(kept?.elections, page.elections, EVENTS_MAX),
  };
}

async function load({ base, number }: Member): Promise<NodeHistory> {
  const old = known.get(number);
  const page = await requestJson<History>(base, `/v1/cluster/history?cursor=${old?.cursor ?? 0}`);
  const history = extend(old, page);
  known.set(number, history);
  return history;
}

/** A node that does not answer keeps the data that it gave before, with an error. */
export function useHistories(members: Member[], intervalMs: number): ByNode<NodeHistory> {
  const loaded = useLoadEach(members, "history", load, intervalMs);
  return Object.fromEntries(
    members.map(({ number }) => [number, { ...loaded[number], data: known.get(number) }]),
  );
}
