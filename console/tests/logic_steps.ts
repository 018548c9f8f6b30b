// What the views compute from the answers of nodes. It needs no browser.

import assert from "node:assert/strict";
import { toPercent } from "../src/api/bytes";
import type { Session, Status, Trace } from "../src/api/types";
import { healthOf } from "../src/state/health";
import { learnTerms } from "../src/state/terms";
import { linesOf, parseReplies } from "../src/views/commands/replies";
import { entriesBelow, pathTo, patternOf } from "../src/views/keys/prefixes";
import { hasFieldTtl } from "../src/views/keys/types";
import { explainError } from "../src/views/lab/errors";
import { incidentsOf } from "../src/views/overview/incidents";
import { align, timesOf } from "../src/views/overview/series";
import { entryText } from "../src/views/raft/sentences";
import { timeoutSentence } from "../src/views/raft/timeouts";
import { parseQuota } from "../src/views/usage/quota";
import { mergeUsers } from "../src/views/usage/user_load";

export function worstFindingLeads(): void {
  const shard = { id: 1, replicas: [1, 2, 3] };
  const nodes = shard.replicas.map((number) => ({ number, state: "up" }));
  const headline = (reported: object) => {
    const status = { verdict: "", nodes, keyspaces: [], shards: [shard], map_group: shard };
    const { tone, title } = healthOf({ ...status, may_fail: 0, ...reported } as unknown as Status);
    return [tone, title];
  };
  const unknown = { code: "of_a_later_release", severity: "critical", title: "New", text: "" };
  const down = { code: "nodes_down", severity: "warning", title: "Degraded", text: "" };
  assert.deepEqual(headline({ findings: [] }), ["good", "Healthy"]);
  assert.deepEqual(headline({ findings: [down] }), ["warn", "Degraded"]);
  assert.deepEqual(headline({ findings: [unknown, down] }), ["bad", "New"]);
  // A node of 0.7.0 sends no findings.
  assert.deepEqual(headline({}), ["warn", "Not rated"]);
  assert.deepEqual(headline({ shards: [{ ...shard, available: false }] }), ["bad", "Not rated"]);
}

export function usersAreAddedUp(): void {
  const row = (user: string, requests: number, others: number) => ({
    user,
    connections: others,
    requests_per_second: requests,
    input_bytes_per_second: others,
    output_bytes_per_second: others,
    time_us_per_second: others,
    delays_per_second: others,
    refusals_per_second: others,
  });
  const rows = [row("idle", 0, 1), row("shop", 4, 1), row("jobs", 6, 1), row("leak", 0, 9)];
  assert.deepEqual(mergeUsers([...rows, row("shop", 3, 2)]), [
    row("shop", 7, 3),
    row("jobs", 6, 1),
    row("leak", 0, 9),
    row("idle", 0, 1),
  ]);
  assert.deepEqual(rows[1], row("shop", 4, 1));
}

/** The bytes of each text; null if it is no size. */
export function parseQuotas(texts: string[]): (number | null)[] {
  return texts.map((text) => parseQuota(text) ?? null);
}

export function timeoutsAreExplained(): void {
  /** Each event is a node, its role, its leader, and whether the lab has just timed it out. */
  const explain = (...events: [number, string, number | null, "fired"?][]) => {
    const traces = new Map<number, Trace>();
    for (const [i, [node, role, leader, outcome]] of events.entries()) {
      const event = { at_us: 10 + i, outcome, state: { role, leader, term: 4 } };
      traces.set(node, { events: [...(traces.get(node)?.events ?? []), event] } as Trace);
    }
    return timeoutSentence(traces, { nodes: [2, 3], atUs: 9 });
  };
  const fired: Parameters<typeof explain> = [
    [2, "pre-candidate", null, "fired"],
    [1, "leader", 1],
    [3, "pre-candidate", null, "fired"],
  ];
  assert.equal(explain([2, "follower", 1]), "Nodes 2 and 3 have not timed out yet.");
  assert.match(explain(...fired, [2, "follower", 1]), /Nobody has won/);
  assert.match(explain(...fired, [2, "follower", 1], [3, "follower", 1]), /leader, node 1, before/);
  assert.match(
    explain(...fired, [2, "follower", 1], [3, "candidate", null], [3, "leader", 3]),
    /Node 3 won term 4/,
  );
}

export function listEntriesAreNamedByRequest(): void {
  const named = (command: string, truncated = false) =>
    entryText({ index: 1, term: 1, command, truncated }, "default");
  assert.equal(named("RPUSH a cat"), "RPUSH a cat");
  learnTerms({ profile: { name: "raft-keys", keyspace: "default", encoding: "lists" } } as Session);
  assert.equal(named("DEL a; RPUSH a cat dog"), "PUT a cat dog");
  assert.equal(named("DEL a b; RPUSH a b RPUSH"), "PUT a b RPUSH");
  assert.equal(named("DEL long; RPUSH lo", true), "PUT long …");
  assert.equal(named('SET a ""'), "PUT a []");
  assert.equal(named("RPUSH a cat"), "APPEND a cat");
  assert.equal(named("DEL a; RPUSH b cat"), "DEL a; RPUSH b cat");
  learnTerms();
}

export function labErrorsAreSentences(): void {
  const unknown = "OUTCOMEUNKNOWN 1.2.5 the write may or may not take effect";
  for (const text of [unknown, `try again with the same Idempotency-Key, or read (${unknown})`]) {
    assert.match(explainError(text), /^The write became entry 5 of term 2, but no majority .*\.$/);
  }
  assert.match(explainError("OUTCOMEUNKNOWN - lost"), /^The write was not confirmed in time/);
  assert.match(explainError("CLUSTERDOWN no leader"), /^The node found no leader/);
  assert.equal(explainError("NOPERM not this key"), "The node refused: not this key.");
  assert.equal(explainError("HTTP status 502"), "HTTP status 502.");
  assert.equal(explainError("no answer from 127.0.0.1:7481"), "No answer from 127.0.0.1:7481.");
}

export function chartsHaveGaps(): void {
  const counts = { requests: 0, errors: 0, cross_shard: 0, disk_bytes: 0 };
  const ends = [6000, 11_400, 41_000];
  const samples = ends.map((unix_ms, i) => ({
    ...counts,
    unix_ms,
    span_ms: unix_ms - (ends[i - 1] ?? 1000),
  }));
  assert.deepEqual(
    align(samples, timesOf(1000, 46_000, 60_000)).map((sample) => sample?.unix_ms ?? 0),
    [6000, 11_400, 0, 0, 0, 0, 41_000, 41_000, 0],
  );
  assert.equal(timesOf(0, 7_200_001, 3_600_000).length, 720);
  assert.deepEqual(timesOf(Number.POSITIVE_INFINITY, 1000, 60_000), []);
}

export function incidentsAreMerged(): void {
  const lost = (unix_ms: number) => ({ unix_ms, node: 3, up: false });
  const won = (unix_ms: number, shard: number) => ({ unix_ms, shard, term: 2, leader: 1 });
  const lines = incidentsOf([
    {
      node: 1,
      startedMs: 0,
      members: [lost(1000), lost(5000)],
      elections: [won(900, 0), won(950, 4)],
    },
    {
      node: 2,
      startedMs: 0,
      members: [lost(1200)],
      elections: [
        { ...won(60_000, 4), previous: 3 },
        { ...won(990, 0), previous: 3 },
      ],
    },
  ]);
  assert.deepEqual(
    lines.slice(2).map(({ unix_ms, text }) => `${unix_ms} ${text}`),
    [
      "1000 Node 3 became unreachable, seen from nodes 1, 2",
      "5000 Node 3 became unreachable, seen from node 1",
      "900 Node 1 was elected leader of shard 4 and the cluster map, after node 3",
    ],
  );
}

export function prefixesAreGrouped(): void {
  const keys = ["a:10", "a:9", "a:x/1", "a:x/2", "a:y:1", "a:%2f"].map(toPercent);
  assert.deepEqual(entriesBelow("a:", keys, true), [
    { name: "a:x%2f", count: 2 },
    ...["a:%252f", "a:9", "a:10", "a:y:1"].map((name) => ({ name })),
  ]);
  assert.deepEqual(entriesBelow("a:", ["a:y:1"], false), [{ name: "a:y:", count: 1 }]);
  assert.deepEqual(
    pathTo("a::x%2fy").map(({ prefix }) => prefix),
    ["a:", "a::", "a::x%2f", "a::x%2fy"],
  );
  assert.equal(patternOf(toPercent("[*?\\")), toPercent("\\[\\*\\?\\\\*"));
}

export function unknownFieldTtlsStopAnEdit(): void {
  assert.equal(hasFieldTtl([5000]), true);
  assert.equal(hasFieldTtl([-1]), false);
  assert.equal(hasFieldTtl({ error: "ERR HPTTL needs a raft keyspace" }), false);
  assert.equal(hasFieldTtl({ error: "NOPERM User ann has no permissions" }), false);
  assert.throws(() => hasFieldTtl({ error: "ERR storage: I/O error" }), /storage/);
  assert.throws(() => hasFieldTtl({ error: "CLUSTERDOWN no leader" }), /CLUSTERDOWN/);
}

export function longRepliesAreCut(): void {
  const print = (reply: unknown) =>
    linesOf(parseReplies(JSON.stringify({ results: [reply] }))[0] ?? null);
  assert.equal(print(Array(1000).fill(1)).at(-1)?.text, "(integer) 1");
  assert.equal(print(Array(1001).fill(1)).at(-1)?.text, "(cut after 1,000 values)");
  assert.equal(print("x".repeat(200_000)).length, 1);
  assert.equal(print('"'.repeat(8_000_000)).at(-1)?.text, "(cut after 200,000 characters)");
}
