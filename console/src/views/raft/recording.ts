// Collects the nodes' records of one Raft group. They outlive the view, and a node's restart.

import { requestJson } from "../../api/http";
import type { Trace } from "../../api/types";
import { cluster, type Member } from "../../state/cluster";
import { fresh, useLoadEach } from "../../state/poll";

export const INTERVAL_MS = 400;
const KEPT_MAX = 2048; // Events, and entries, of each node.
const TIMERS_KEPT_MAX = 16384; // Every heartbeat restarts a timer.

export interface Recorded extends Required<Trace> {
  fetchedAt: number; // By performance.now().
}

export type Recording = ReturnType<typeof useRecording>;

let kept = { identity: "", traces: new Map<number, Recorded>() };

/** Users may see different commands, so each has its own recording. */
export function useRecording(members: Member[], shard: number) {
  const { session, status } = cluster.value;
  const identity = `${status?.cluster_id} ${shard} ${session?.user}`;
  if (kept.identity !== identity) kept = { identity, traces: new Map() };
  const { traces } = kept;
  const load = async ({ base, number }: Member) => {
    const { events = [], entries = [], timers = [] } = traces.get(number) ?? {};
    const cursor = Math.max(events.at(-1)?.at_us ?? 0, timers.at(-1)?.at_us ?? 0);
    const page = await requestJson<Trace>(
      base,
      `/v1/cluster/shards/${shard}/trace?cursor=${cursor}`,
    );
    const isOvertaken = (page.now_us ?? Infinity) < (traces.get(number)?.now_us ?? 0);
    if (!isOvertaken) {
      traces.set(number, {
        recording: page.recording,
        now_us: page.now_us ?? 0,
        fetchedAt: performance.now(),
        events: [...events, ...page.events].slice(-KEPT_MAX),
        entries: [...entries, ...page.entries].slice(-KEPT_MAX),
        timers: [...timers, ...(page.timers ?? [])].slice(-TIMERS_KEPT_MAX),
      });
    }
    return page.recording;
  };
  const answers = useLoadEach(members, identity, load, INTERVAL_MS);
  return {
    traces,
    isOff: Object.values(answers).some((answer) => fresh(answer) === false),
    /** Fetches the latest events of `from`: by default, of the nodes that answer. */
    refresh: (from = members.filter(({ number }) => fresh(answers[number]))) =>
      Promise.allSettled(from.map(load)),
  };
}
