// One sentence for each recorded event. The nodes supply every fact, including their reasons.

import { display } from "../../api/bytes";
import type { LogEntry, TraceEvent, TraceMessage } from "../../api/types";
import { encodingOf, nodeList, nodeName, nodeNames, nodeNoun, nodeTitle } from "../../state/terms";
import { plural } from "../../ui/format";

/** An event with its node's state before it, and its log after it. */
export interface Change extends TraceEvent {
  node: number;
  before: TraceEvent["state"];
  log: LogEntry[];
  keyspace: string | null;
}

/** Names the commands that raft-keys logs by the requests that cause them. */
function listRequestOf(command: string, isTruncated: boolean): string {
  const [, key, rest] = command.match(/^DEL (.+?); (RPUSH .*)$/s) ?? [];
  const push = `RPUSH ${key} `;
  if (rest?.startsWith(push)) return `PUT ${key} ${rest.slice(push.length)}`;
  if (rest && isTruncated && push.startsWith(rest)) return `PUT ${key} `;
  return command.replace(/^RPUSH /, "APPEND ").replace(/^SET (.+) ""$/s, "PUT $1 []");
}

/** With a keyspace, the entry is named as that keyspace's clients know it. */
export function entryText(
  { command, truncated = false, kind }: LogEntry,
  keyspace?: string | null,
): string {
  if (command !== undefined) {
    const isList = keyspace && encodingOf(keyspace) === "lists";
    const text = isList ? listRequestOf(display(command), truncated) : display(command);
    return text + (truncated ? "…" : "");
  }
  return kind === "command" ? "hidden" : (kind ?? "not recorded");
}

function entries(first: number, last: number): string {
  return first === last ? `entry ${last}` : `entries ${first} to ${last}`;
}

function carried(message: TraceMessage): string {
  return entries(message.prev_index + 1, message.prev_index + message.entries);
}

/** Lists what changed in the node's role, term and commit index. */
function consequences({ before, state }: Change): string[] {
  const parts: string[] = [];
  if (state.role === "leader" && before.role !== "leader") {
    parts.push(`wins term ${state.term} with a majority`, `appends no-op entry ${state.last}`);
  } else if (state.role === "candidate" && state.term > before.term) {
    parts.push(`becomes a candidate in term ${state.term}`, "votes for itself");
  } else if (state.role === "follower") {
    if (before.role !== "follower")
      parts.push(before.role === "leader" ? "steps down" : "ends its campaign");
    if (state.term > before.term) parts.push(`moves to term ${state.term}`);
    if (state.leader !== null && state.leader !== before.leader)
      parts.push(`follows ${nodeName(state.leader)}`);
  } else if (state.votes > before.votes && state.role === before.role) {
    parts.push(`now has ${plural(state.votes, state.role === "candidate" ? "vote" : "pre-vote")}`);
  }
  if (state.commit > before.commit) {
    const which = entries(before.commit + 1, state.commit);
    parts.push(
      state.role === "leader"
        ? `commits ${which}, which a majority now has`
        : `marks ${which} as committed`,
    );
  }
  return parts;
}

function sent(message: TraceMessage): string {
  const peers = `${nodeNoun()}${message.peers.length > 1 ? "s" : ""} ${nodeList(message.peers)}`;
  if (message.kind === "pre-vote")
    return `asks ${peers} for a pre-vote: whether it could win term ${message.term}`;
  if (message.kind === "vote") return `asks ${peers} for a vote in term ${message.term}`;
  return message.kind === "append"
    ? `sends ${carried(message)} to ${peers}`
    : `asks ${peers} to take over`;
}

function voted({ node, outcome, state }: Change, message: TraceMessage, peer: string): string {
  const vote = `its ${message.kind} for term ${message.term}`;
  const reasons: Record<string, string> = {
    "old-term": `it is already in term ${state.term}`,
    "has-leader":
      state.role === "leader"
        ? "it is the leader itself"
        : state.leader === null
          ? "a leader may still be alive"
          : `it believes that its leader, ${nodeName(state.leader)}, is alive`,
    "already-voted": `it has already voted for ${state.voted_for === node ? "itself" : nodeName(state.voted_for ?? 0)}`,
    "log-behind": `that log ends at entry ${message.prev_index} of term ${message.prev_term}, behind its own`,
    overloaded: "it has too many replies to send",
  };
  const reason = reasons[outcome ?? ""];
  return reason ? `refuses ${peer} ${vote} because ${reason}` : `grants ${peer} ${vote}`;
}

function appended({ outcome, before, log }: Change, message: TraceMessage, peer: string): string {
  if (outcome === "log-mismatch") {
    return `rejects an append from ${peer} because it lacks the entry before it, ${message.prev_index} of term ${message.prev_term}`;
  }
  if (outcome === "replaced") {
    const oldTerm = (index: number) => before.tail[before.tail.length - 1 - (before.last - index)];
    const lastKept = log.findLast(({ index, term }) => oldTerm(index) === term)?.index ?? 0;
    const first = Math.max(lastKept, message.prev_index) + 1;
    return `replaces its uncommitted ${entries(first, before.last)} with the log of the leader, ${peer}`;
  }
  return message.entries > 0 ? `stores ${carried(message)} from ${peer}` : `hears from ${peer}`;
}

function received(change: Change, message: TraceMessage): string {
  const peer = nodeName(message.peers[0] ?? 0);
  if (message.kind === "vote" || message.kind === "pre-vote") return voted(change, message, peer);
  if (change.outcome === "old-term")
    return `ignores a message from ${peer} because its term, ${message.term}, is over`;
  switch (message.kind) {
    case "pre-vote-reply":
    case "vote-reply": {
      const isPreVote = message.kind === "pre-vote-reply";
      const isLate = change.before.role !== (isPreVote ? "pre-candidate" : "candidate");
      return `gets a ${isLate ? "late " : ""}${message.reject ? "refusal" : isPreVote ? "pre-vote" : "vote"} from ${peer}`;
    }
    case "append":
      return appended(change, message, peer);
    case "append-reply":
      if (message.term > change.before.term || (message.index === 0 && !message.reject))
        return `learns of term ${message.term} from ${peer}`;
      return `learns that ${peer} ${message.reject ? "lacks" : "has"} its entry ${message.index}`;
    case "heartbeat":
      return `gets a heartbeat from ${peer}`;
    case "heartbeat-reply":
      return `hears from ${peer}`;
    case "timeout-now":
      return `is asked by ${peer} to take over`;
  }
}

function timedOut({ outcome, before, state }: Change): string {
  if (outcome === "no-majority") return "has not heard from a majority for an election timeout";
  if (outcome === "disk-stalled") return "cannot lead because its disk is stalled";
  // Without pre-vote it becomes a candidate at once, which `consequences` says.
  const asksFirst = state.role !== "candidate";
  if (outcome === "fired")
    return `times out because the lab says so${asksFirst ? ", and becomes a pre-candidate" : ""}`;
  if (before.role !== "follower")
    return `times out without a majority${asksFirst ? ", so it tries again" : ""}`;
  const reason =
    outcome === "leader-exited"
      ? "knows that the leader's process has exited"
      : "times out without hearing from a leader";
  return asksFirst ? `${reason}, so it becomes a pre-candidate` : reason;
}

function action(change: Change): string | undefined {
  const { cause, message, before, state, log } = change;
  if (message) return cause === "send" ? sent(message) : received(change, message);
  if (cause === "timeout") return timedOut(change);
  if (cause === "saved")
    return `finishes writing its ${before.role === "candidate" ? "own vote" : "log"} to disk`;
  if (cause === "start") return `is a ${state.role} in term ${state.term} as its record begins`;
  if (state.last === before.last) return undefined;
  const last = log.at(-1);
  if (!last || state.role !== "leader") return `installs a snapshot up to entry ${state.last}`;
  const command = state.last === before.last + 1 ? ` (${entryText(last, change.keyspace)})` : "";
  return `appends ${entries(before.last + 1, state.last)}${command} to its log, uncommitted`;
}

const clauses = new Intl.ListFormat("en");

export function sentenceOf(change: Change): string {
  const parts = [action(change) ?? [], consequences(change)].flat();
  return `${nodeTitle(change.node)} ${clauses.format(parts) || `is a ${change.state.role}`}.`;
}

export function faultSentence(fault: string, nodes: number[], hasCutLinks: boolean): string {
  const named = nodes.length > 0 ? nodeNames(nodes) : "a process outside the cluster";
  const texts: Record<string, string> = {
    heal: hasCutLinks ? "undoes the experiment's faults" : "restores every link",
    expire: "undoes the faults of an experiment whose page is gone",
    "pre-vote-off": "switches pre-vote off",
    "pre-vote-on": "switches pre-vote on",
    cut: `cuts the link between ${named}`,
    restore: `restores the link between ${named}`,
    isolate: `cuts off ${named}`,
    rejoin: `reconnects ${named}`,
    hold: "holds the timers: one that runs out waits at 0",
    release: "releases the timers",
    timeout: `makes ${named} time out${nodes.length > 1 ? " at once" : ""}`,
  };
  return `The lab ${texts[fault] ?? `${fault}s ${named}`}.`;
}
