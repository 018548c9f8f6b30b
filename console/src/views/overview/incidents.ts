// Merges what the nodes have seen of lost members and elections into lines for the Activity card.

import type { Election, MemberChange, Timed } from "../../api/types";
import type { Tone } from "../../state/health";
import { numbers, plural } from "../../ui/format";

/** Nodes notice the same loss, and shards elect after it, within so long. */
const TOGETHER_MS = 10_000;
const NAMED_SHARDS_MAX = 8;

export interface Line extends Timed {
  text: string;
  tone?: Tone;
}

export interface Witness {
  node: number;
  startedMs: number;
  members: MemberChange[];
  elections: Election[];
}

/** Groups of entries that have the same subject, are close in time, and have different parts. */
function gather<T extends Timed>(
  entries: T[],
  subjectOf: (entry: T) => string,
  partOf: (entry: T) => number,
): { first: T; parts: number[] }[] {
  const groups: { first: T; parts: number[] }[] = [];
  const open = new Map<string, (typeof groups)[number]>();
  for (const entry of entries.toSorted((a, b) => a.unix_ms - b.unix_ms)) {
    const group = open.get(subjectOf(entry));
    const isClose = group && entry.unix_ms - group.first.unix_ms < TOGETHER_MS;
    if (isClose && !group.parts.includes(partOf(entry))) {
      group.parts.push(partOf(entry));
    } else {
      const begun = { first: entry, parts: [partOf(entry)] };
      groups.push(begun);
      open.set(subjectOf(entry), begun);
    }
  }
  return groups;
}

function memberLines(witnesses: Witness[]): Line[] {
  const changes = witnesses.flatMap(({ node, members }) =>
    members.map((change) => ({ ...change, witness: node })),
  );
  return gather(
    changes,
    ({ node, up }) => `${node} ${up}`,
    ({ witness }) => witness,
  ).map(({ first: { unix_ms, node, up }, parts }) => {
    const seenFrom = `seen from ${parts.length > 1 ? "nodes" : "node"} ${numbers(parts)}`;
    const text = `Node ${node} ${up ? "is back" : "became unreachable"}, ${seenFrom}`;
    return { unix_ms, text, tone: up ? "good" : "bad" };
  });
}

/** Shard 0 is the group of the cluster map. */
function nameGroups(groups: number[]): string {
  const shards = groups.filter((group) => group !== 0);
  const named =
    shards.length > NAMED_SHARDS_MAX
      ? plural(shards.length, "shard")
      : `${shards.length > 1 ? "shards" : "shard"} ${numbers(shards)}`;
  return [
    ...(shards.length > 0 ? [named] : []),
    ...(groups.includes(0) ? ["the cluster map"] : []),
  ].join(" and ");
}

/** Every replica reports an election, some late. The earliest report of a term counts. */
function electionLines(witnesses: Witness[]): Line[] {
  const terms = new Map<string, Election>();
  for (const election of witnesses.flatMap(({ elections }) => elections)) {
    const name = `${election.shard} ${election.term}`;
    const other = terms.get(name) ?? election;
    const [early, late] = other.unix_ms <= election.unix_ms ? [other, election] : [election, other];
    terms.set(name, { ...early, previous: early.previous ?? late.previous });
  }
  return gather(
    [...terms.values()],
    ({ leader, previous }) => `${leader} ${previous}`,
    ({ shard }) => shard,
  ).map(({ first: { unix_ms, leader, previous }, parts }) => {
    const again = previous === leader ? " again" : "";
    const after = previous === undefined || previous === leader ? "" : `, after node ${previous}`;
    const text = `Node ${leader} was elected leader of ${nameGroups(parts)}${again}${after}`;
    return { unix_ms, text, tone: "accent" };
  });
}

export function incidentsOf(witnesses: Witness[]): Line[] {
  const starts = witnesses.map(({ node, startedMs }) => ({
    unix_ms: startedMs,
    text: `Node ${node} started`,
  }));
  return [...starts, ...memberLines(witnesses), ...electionLines(witnesses)];
}
