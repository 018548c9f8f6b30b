// Merges the nodes' records and the lab's faults into the steps of a replay. The processes share
// one machine's monotonic clock, so sorting by time puts each cause before its effects.

import type {
  ElectionTimer,
  LabState,
  LogEntry,
  RaftState,
  Trace,
  TraceEvent,
  TraceMessage,
} from "../../api/types";
import { nodeTitle } from "../../state/terms";
import { faultSentence, sentenceOf } from "./sentences";

/** A write or an election this soon after another incident is part of it. */
const INCIDENT_US = 2_000_000;
/** Further unanswered elections in a row are routine steps. */
const RETRIES_SHOWN = 2;

/** The group at one moment, live or replayed. */
export interface Frame {
  replicas: Record<number, (RaftState & { log: LogEntry[]; voter?: boolean }) | undefined>;
  troubles: Record<number, string | undefined>; // Why a node takes no part, such as "killed".
  cutLinks: number[][];
}

export interface Step extends Frame {
  atUs: number;
  text: string;
  node?: number;
  message?: TraceMessage & { hasArrived: boolean };
  timers: Record<number, ElectionTimer | undefined>;
  beginsIncident: boolean;
  /** An experiment's replay leaves it out, unless the user asks for all steps. */
  isRoutine?: boolean;
}

type MembersOf = (processes: number[]) => number[];

export function troublesOf(states: string[], membersOf: MembersOf): Frame["troubles"] {
  return Object.fromEntries(
    states.flatMap((state, i) =>
      state === "running" ? [] : membersOf([i + 1]).map((node) => [node, state]),
    ),
  );
}

/** The timer at a moment, from the last change before it. Undefined if the record begins later. */
export function timerAt(changes: ElectionTimer[], atUs: number): ElectionTimer | undefined {
  let [low, high] = [0, changes.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((changes[middle]?.at_us ?? 0) <= atUs) low = middle + 1;
    else high = middle;
  }
  const change = changes[low - 1];
  return (
    change && { ...change, left_ms: Math.max(0, change.left_ms - (atUs - change.at_us) / 1000) }
  );
}

function timersAt(traces: Map<number, Trace>, atUs: number): Step["timers"] {
  return Object.fromEntries(
    [...traces].map(([node, { timers = [] }]) => [node, timerAt(timers, atUs)]),
  );
}

/** The step of a timeout shows the timer that ran out, not the one that it starts. */
function expiredTimer(changes: ElectionTimer[], atUs: number): ElectionTimer | undefined {
  const expired = timerAt(changes, (timerAt(changes, atUs)?.at_us ?? 0) - 1);
  return expired && { ...expired, state: "running", left_ms: 0 };
}

/** An index and a term identify an entry on all nodes. */
function logOf({ tail, last }: TraceEvent["state"], entries: Map<string, LogEntry>): LogEntry[] {
  return tail.map((term, i) => {
    const index = last - tail.length + 1 + i;
    return entries.get(`${index} ${term}`) ?? { index, term };
  });
}

function hasProgressed(a: RaftState, b: RaftState): boolean {
  return a.term !== b.term || a.leader !== b.leader || a.commit !== b.commit || a.last !== b.last;
}

/** Heartbeats, replication that succeeds, acknowledgements, and campaigns that only repeat. */
function isRoutine({ cause, outcome, message, state }: TraceEvent, before: RaftState): boolean {
  if (state.role !== before.role) return false;
  if (cause === "timeout") return state.term === before.term;
  if (cause === "local" || (state.role === "leader" && state.commit > before.commit)) return false;
  if (message?.kind === "vote") return false;
  return outcome !== "log-behind" && outcome !== "replaced";
}

/** A sentence that repeats without progress, as in a cut-off node's campaigns, is shown once. */
export function stepsOf(
  traces: Map<number, Trace>,
  faults: LabState["faults"],
  membersOf: MembersOf,
  keyspace: string | null,
): Step[] {
  const entries = new Map(
    [...traces.values()].flatMap((trace) =>
      trace.entries.map((entry) => [`${entry.index} ${entry.term}`, entry] as const),
    ),
  );
  const events = [...traces].flatMap(([node, trace]) =>
    trace.events.map((event, i) => ({ ...event, node, previous: trace.events[i - 1] })),
  );
  const steps: Step[] = [];
  const told = new Set<string>();
  let frame: Frame = { replicas: {}, troubles: {}, cutLinks: [] };
  let incidentUs = -Infinity;
  let retries = 0; // Repeated elections since the last fault or answer.
  for (const item of [...events, ...faults].sort((a, b) => a.at_us - b.at_us)) {
    const atUs = item.at_us;
    const timers = timersAt(traces, atUs);
    if ("action" in item) {
      frame = {
        ...frame,
        troubles: troublesOf(item.states, membersOf),
        cutLinks: item.cut_links.map(membersOf),
      };
      told.clear();
      retries = 0;
      incidentUs = atUs;
      const text = faultSentence(item.action, membersOf(item.nodes), item.cut_links.length > 0);
      if (steps.length > 0) steps.push({ ...frame, atUs, text, timers, beginsIncident: true });
      continue;
    }
    const { node, state, cause, previous } = item;
    const log = logOf(state, entries);
    const troubles = cause === "start" ? { ...frame.troubles, [node]: undefined } : frame.troubles;
    frame = { ...frame, troubles, replicas: { ...frame.replicas, [node]: { ...state, log } } };
    const before = previous?.sequence === item.sequence - 1 ? previous.state : state;
    const hasGap = before === state && cause !== "start";
    const text = hasGap
      ? `${nodeTitle(node)} is a ${state.role} in term ${state.term}; its record no longer has the events before this.`
      : sentenceOf({ ...item, before, log, keyspace });
    if (before === state || hasProgressed(before, state)) told.clear();
    if (told.has(text)) continue;
    if (cause === "timeout" && before.role === "candidate") retries++;
    if (cause === "receive") retries = 0;
    told.add(text);
    const isIncident = cause === "local" || (cause === "timeout" && before.leader !== null);
    const beginsIncident = steps.length === 0 || (isIncident && atUs - incidentUs > INCIDENT_US);
    if (beginsIncident && isIncident) incidentUs = atUs;
    const message =
      item.message && !hasGap ? { ...item.message, hasArrived: cause === "receive" } : undefined;
    if (cause === "timeout" && before.role !== "leader") {
      timers[node] = expiredTimer(traces.get(node)?.timers ?? [], atUs);
    }
    steps.push({
      ...frame,
      atUs,
      text,
      timers,
      node,
      message,
      beginsIncident,
      isRoutine: isRoutine(item, before) || (retries > RETRIES_SHOWN && state.role === "candidate"),
    });
  }
  return steps;
}
