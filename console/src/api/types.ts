// The answers of the HTTP API that the console reads: docs/reference/http.md.

import type { Bytes } from "./bytes";

export type Engine = "raft" | "leaderless";

export interface SessionKeyspace {
  name: string;
  number: number | null;
  engine: Engine;
  floor?: string;
  siblings: boolean;
}

export interface ProfileTerms {
  name: string;
  keyspace: string;
  encoding: "text" | "json" | "lists" | "ring";
  node_noun: string;
  shard_noun: string;
}

export interface ProfileStatus {
  nodes: { number: number; label: string; address: string }[];
  shards: { id: number; label: string; service: "full" | "partial" | "none"; may_fail: number }[];
}

export interface Session {
  user: string;
  has_users: boolean;
  admin: boolean;
  info: boolean;
  write: boolean;
  keys: string;
  keyspaces: SessionKeyspace[];
  lab: boolean;
  unix_ms?: number; // Cluster time. Nodes before 0.8.0 do not tell it.
  profile?: ProfileTerms;
}

export interface NodeStatus {
  number: number;
  addresses: Record<string, string>;
  state: string;
  leads: number[];
  zone?: string;
}

export interface Keyspace {
  id: number;
  name: string;
  engine: Engine;
  rf: number | string;
  placement: string;
  shards: number;
  reshard: { shards: number; percent: number; seconds_left: number | null } | null;
  provisional?: boolean;
  quota?: number;
  full?: boolean; // It refuses writes because of its quota.
  eviction?: string;
}

/** What a quota and a policy would do, by the measure of that policy. */
export interface QuotaForecast {
  bytes: number;
  evicted_bytes: number;
  refuses_writes: boolean;
}

export interface EvictionStatistics {
  live_bytes: number;
  evicted_keys: number;
  out_of_memory: boolean;
}

export interface Shard {
  id: number;
  keyspace: string | null;
  leader: number | null;
  replicas: number[];
  available?: boolean;
}

export interface Refill {
  shard: number;
  node: number;
  new: boolean;
  done: number;
  total: number | null;
  text: string;
}

export interface Zone {
  name: string;
  loss: "nothing" | "stops_writes" | "loses_writes";
  text: string;
}

export interface StatusFinding {
  code: string;
  severity: "critical" | "warning";
  title: string;
  text: string;
}

export interface Status {
  verdict: string;
  findings?: StatusFinding[]; // The worst comes first. Nodes before 0.8.0 lack them.
  refuses_writes?: boolean;
  nodes: NodeStatus[];
  keyspaces: Keyspace[];
  keyspace_eviction?: Record<string, EvictionStatistics | undefined>;
  keyspace_reads?: Record<string, { hits: number; misses: number }>;
  shards: Shard[];
  profile?: ProfileStatus;
  cluster_id?: string | null;
  former_clusters?: string[]; // Nodes before 0.8.0 do not tell them.
  map_version: number;
  map_group: Shard | null;
  may_fail: number;
  refills: Refill[];
  zones: Zone[];
  span_zones: { keyspace: string; in_force: boolean; text: string }[];
  moves: { done: number; left: number; seconds_left: number | null } | null;
  upgrade: {
    cluster_version: number;
    supported_version: number;
    finalized: boolean;
    nodes: { number: number; supported_version: number | null }[];
  } | null;
  leaderless: {
    conflicts: number;
    comparisons: number;
    repairs: number;
    differing: number;
  } | null;
  self: number;
  version: string;
}

export interface ClusterMap {
  shards: { id: number; target: number[] }[];
}

export interface Finding {
  node: number | null;
  check: string;
  result: "fine" | "note" | "wrong";
  text: string;
}

export interface SlowLog {
  threshold_us: number;
  entries: {
    id: number;
    unix_ms: number;
    took_us: number;
    command: string;
    key: string;
    key_size: number;
    client: string;
    keys: string[];
    argument: string | null;
    keyspace: string | null;
    user: string;
    execution_ms: number;
    disk_ms: number;
    lock_ms: number;
    leader_ms: number;
  }[];
  running?: { script: string; keyspace: string | null; key: string; execution_ms: number }[];
}

/** `key` is null if the user may not read it. */
export interface RankedKey {
  keyspace: string;
  key?: string | null;
  type?: string;
  requests_per_second?: number;
  conflicts?: number;
  bytes?: number;
}

export interface TopKeys {
  busiest: RankedKey[];
  contended: RankedKey[];
  largest: RankedKey[];
  keyspaces: RankedKey[];
  scanned_percent: number;
}

export interface UserLoad {
  user: string;
  connections: number;
  requests_per_second: number;
  input_bytes_per_second: number;
  output_bytes_per_second: number;
  time_us_per_second: number;
  delays_per_second: number;
  refusals_per_second: number;
}

export interface TopUsers {
  users: UserLoad[];
}

export interface Events {
  events: { unix_ms: number; version: number; text: string }[];
}

export interface Timed {
  unix_ms: number;
}

/** How often a node takes a sample. */
export const SAMPLE_MS = 5000;

export interface Sample extends Timed {
  span_ms: number;
  requests: number;
  errors: number;
  cross_shard: number;
  disk_bytes: number;
  request_p99_us?: number;
  sync_p99_us?: number;
}

export interface MemberChange extends Timed {
  node: number;
  up: boolean;
}

export interface Election extends Timed {
  shard: number;
  term: number;
  leader: number;
  previous?: number;
}

export interface History extends Timed {
  cursor: string;
  started_ms: number;
  samples: Sample[];
  members: MemberChange[];
  elections: Election[];
}

export interface Lags {
  lag: { shard: number; node: number; entries: number }[];
}

export interface Placement {
  placement: string;
  ranges: { first: string; last: string; shard: number; first_key?: string }[];
}

export interface KeyLocation {
  key?: Bytes; // As it is stored.
  shard: number;
  point: string | null;
  leader: number | null;
  replicas: number[];
}

export type Role = "leader" | "follower" | "candidate" | "pre-candidate";

export interface LogEntry {
  index: number;
  term: number;
  kind?: string;
  command?: Bytes; // Absent if the user may not read its keys.
  truncated?: boolean;
}

export interface ElectionTimer {
  at_us: number;
  state: "running" | "held" | "quiet" | "off";
  left_ms: number;
  timeout_ms: number;
}

export interface RaftState {
  role: Role;
  term: number;
  leader: number | null;
  voted_for: number | null;
  last: number;
  commit: number;
}

export interface TraceMessage {
  kind: `${"pre-vote" | "vote" | "append" | "heartbeat"}${"" | "-reply"}` | "timeout-now";
  peers: number[];
  term: number;
  prev_index: number;
  prev_term: number;
  entries: number;
  index: number;
  reject: boolean;
}

export interface TraceEvent {
  sequence: number;
  at_us: number;
  cause: "start" | "send" | "receive" | "timeout" | "saved" | "local";
  outcome?: string;
  message?: TraceMessage;
  state: RaftState & { votes: number; tail: number[] };
}

export interface Trace {
  recording: boolean;
  events: TraceEvent[];
  entries: LogEntry[];
  // These are absent unless the group is recorded.
  timers?: ElectionTimer[];
  now_us?: number;
}

export interface RaftReplica extends RaftState {
  voter: boolean;
  quiet: boolean;
  applied: number;
  log: LogEntry[];
  followers: { node: number; match: number; state: string }[];
  history: { role: Role; term: number; leader: number | null; age_ms: number }[];
}

export interface LeaderlessReplica {
  complete: boolean;
  applied: number;
  tombstones: number;
  backlog: { node: number; reachable: boolean; writes: number; bytes: number; age_ms: number }[];
}

export interface Replica {
  raft: RaftReplica | null;
  leaderless: LeaderlessReplica | null;
}

export interface Conflicts {
  conflicts: {
    unix_ms: number;
    keyspace: string | null;
    key: string;
    won: { node: number };
    lost: { node: number; deleted: boolean; value: string; value_base64?: string };
  }[];
}

export interface Inspection {
  node: number;
  error?: string;
  holds?: string;
  version?: string;
  written_ms?: number;
}

export interface KeyCopy {
  holds: string;
  version: string;
  written_ms: number;
  digest: string;
  values: Bytes[];
  truncated: boolean;
}

export interface KeyCopies {
  copy?: KeyCopy;
  hints: (KeyCopy & { target: number })[];
  hints_complete: boolean;
}

export interface LabState {
  nodes: LabNode[];
  cut_links: number[][];
  holds_timers: boolean;
  pre_vote: boolean;
  /** The number of the lease that an experiment holds. */
  lease: number | null;
  faults: {
    at_us: number;
    action: string;
    nodes: number[];
    states: LabNode["state"][];
    cut_links: number[][];
  }[];
}

export interface LabNode {
  number: number;
  /** What `quorate dev` calls the process, which can differ from its member number. */
  name: string;
  address: string;
  http: string;
  peer: string;
  state: "running" | "paused" | "killed" | "restarting" | "exited";
  isolated: boolean;
}
