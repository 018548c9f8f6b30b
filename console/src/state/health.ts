// What the status of one node means for the cluster.

import type { Keyspace, ProfileStatus, Status } from "../api/types";
import { capitalize, plural } from "../ui/format";
import { nodeNames, nodeTitle, shardTitle } from "./terms";

export type Tone = "good" | "warn" | "bad" | "plain" | "accent";

export interface Health {
  tone: Tone;
  title: string;
  up: number;
  mayFail: number; // Below 0: some shard lacks replicas.
  summary: string;
  problem?: string; // Which requests fail.
}

export function downNodes(status: Status): Set<number> {
  return new Set(status.nodes.filter((n) => n.state === "unreachable").map((n) => n.number));
}

type Service = Omit<Health, "up">;

const HEALTHY = { tone: "good", title: "Healthy" } as const;
const NAMED_SHARDS_MAX = 4;

function nativeService(status: Status): Service {
  const summary = `${capitalize(status.verdict)}.`;
  const lost = status.shards.filter(({ available }) => available === false).length;
  if (lost === 0 && status.map_group?.available !== false) {
    return { ...HEALTHY, summary, mayFail: status.may_fail ?? 0 };
  }
  const what =
    lost > 0
      ? `${plural(lost, "shard")}, and serves at most weak levels there`
      : "the cluster map, so members and keyspaces cannot change";
  const problem = `${nodeTitle(status.self)} cannot reach enough replicas of ${what}.`;
  return { tone: "bad", title: "No quorum", summary, problem, mayFail: -1 };
}

/** Only the profile's own shards count. Its keys are served without the cluster map's majority. */
function profileService(status: Status, { shards }: ProfileStatus, isRaft: boolean): Service {
  const named = (service: string) => {
    const titles = shards.filter((one) => one.service === service).map(({ id }) => shardTitle(id));
    return titles.length > NAMED_SHARDS_MAX
      ? `${titles.length} of ${shards.length} shards`
      : titles.join(", ").toLowerCase();
  };
  const mayFail = Math.min(...shards.map((one) => one.may_fail));
  const lost = named("none");
  const limited = named("partial");
  const problem = [
    lost &&
      `${nodeTitle(status.self)} reaches no ${isRaft ? "majority" : "replica"} of ${lost}, so requests for those keys fail.`,
    limited && `In ${limited}, only requests at level ONE succeed.`,
  ]
    .join(" ")
    .trim();
  const frozen =
    status.map_group?.available === false
      ? " The cluster map has no majority, which changes of membership and placement need."
      : "";
  const summary = (problem || "Every key can be read and written.") + frozen;
  if (lost)
    return { tone: "bad", title: isRaft ? "No quorum" : "Unavailable", summary, problem, mayFail };
  if (limited) return { tone: "warn", title: "Limited", summary, problem, mayFail };
  return { ...HEALTHY, summary, mayFail };
}

/** Why writes fail although their shards work. */
function refusalOf(status: Status): { title: string; problem: string } | undefined {
  const names = (keyspaces: Keyspace[]) => keyspaces.map(({ name }) => name).join(", ");
  const caches = status.keyspaces.filter(
    (one) => status.keyspace_eviction?.[one.name]?.out_of_memory,
  );
  const others = status.keyspaces.filter((one) => one.full && !one.eviction);
  const disks = status.nodes.filter((one) => one.disk_full).map(({ number }) => number);
  const refusals = [
    disks.length > 0 && {
      title: "Disk full",
      problem: `Writes that add data fail with NOSPACE, for lack of disk space on ${nodeNames(disks)}.`,
    },
    status.memory?.over_maxmemory && {
      title: "Memory full",
      problem: `${nodeTitle(status.self)} is above its maxmemory, so its writes that add data fail with OOM.`,
    },
    others.length > 0 && {
      title: "Keyspace full",
      problem: `Writes that add data to ${names(others)} fail with NOSPACE: the quota is reached.`,
    },
    caches.length > 0 && {
      title: "Cache full",
      problem: `Writes that add data to ${names(caches)} fail with OOM: the quota is reached, and no key may be evicted.`,
    },
  ].flatMap((one) => one || []);
  return refusals[0] && { ...refusals[0], problem: refusals.map((one) => one.problem).join(" ") };
}

export function healthOf(status: Status): Health {
  const down = downNodes(status);
  const profile = status.profile?.shards.length ? status.profile : undefined;
  const own = status.shards.find(({ id }) => id === profile?.shards[0]?.id);
  const isRaft =
    !own || status.keyspaces.some((one) => one.name === own.keyspace && one.engine === "raft");
  const service = profile ? profileService(status, profile, isRaft) : nativeService(status);
  const health = { ...service, up: status.nodes.length - down.size };
  if (!status.map_group) return { ...health, tone: "warn", title: "Starting" };
  if (status.verdict.includes("split brain, writes are refused")) {
    const problem = "Another cluster has the same nodes, so this one refuses writes.";
    return { ...health, tone: "bad", title: "Split brain", problem, summary: problem };
  }
  if (status.verdict.includes("split brain, two maps")) {
    const problem = "Other nodes have this cluster's id and another map. Both sides take writes.";
    return { ...health, tone: "bad", title: "Split brain", problem, summary: problem };
  }
  if (health.problem) return health;
  const refusal = refusalOf(status);
  if (refusal)
    return { ...health, ...refusal, tone: "bad", summary: `${refusal.problem} ${health.summary}` };
  if (down.size > 0) return { ...health, tone: "warn", title: "Degraded" };
  const lapsed = status.span_zones?.find((rule) => !rule.in_force);
  if (lapsed) {
    const summary = `${capitalize(lapsed.text)}. ${health.summary}`;
    return { ...health, tone: "warn", title: "Zones not spanned", summary };
  }
  if (isRaft && status.verdict.includes("no leader"))
    return { ...health, tone: "warn", title: "Electing" };
  if (status.refills?.some((one) => !one.new))
    return { ...health, tone: "warn", title: "Catching up" };
  return health;
}
