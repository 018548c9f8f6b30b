// Collects the nodes' records of one Raft group. They outlive the view, and a node's restart.

import { requestJson } from "../../api/http";
import type { Trace } from "../../api/types";
import { cluster, type Member } from "../../state/cluster";
import { fresh, useLoadEach } from "../../state/poll";

const INTERVAL_MS = 400;
const KEPT_MAX = 2048; // Events, and entries, of each node.

let kept = { identity: "", traces: new Map<number, Trace>() };

/** Users may see different commands, so each has its own recording. */
export function useRecording(members: Member[], shard: number) {
  const { session, status } = cluster.value;
  const identity = `${status?.cluster_id} ${shard} ${session?.user}`;
  if (kept.identity !== identity) kept = { identity, traces: new Map() };
  const { traces } = kept;
  const load = async ({ base, number }: Member) => {
    const { events = [], entries = [] } = traces.get(number) ?? {};
    const page = await requestJson<Trace>(
      base,
      `/v1/cluster/shards/${shard}/trace?cursor=${events.at(-1)?.at_us ?? 0}`,
    );
    traces.set(number, {
      recording: page.recording,
      events: [...events, ...page.events].slice(-KEPT_MAX),
      entries: [...entries, ...page.entries].slice(-KEPT_MAX),
    });
    return page.recording;
  };
  const answers = useLoadEach(members, identity, load, INTERVAL_MS);
  return {
    traces,
    isOff: Object.values(answers).some((answer) => fresh(answer) === false),
    /** Fetches the latest events of the nodes that answer. */
    refresh: () =>
      Promise.allSettled(members.filter(({ number }) => fresh(answers[number])).map(load)),
  };
}
