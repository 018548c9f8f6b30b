// What the status of one node means for the cluster.

import type { Status } from "../api/types";

export type Tone = "good" | "warn" | "bad" | "plain" | "accent";

export interface Health {
  tone: Tone;
  title: string;
  up: number;
  mayFail: number; // Below 0: some shard has lost its majority.
  shardsWithoutQuorum: number;
}

export function downNodes(status: Status): Set<number> {
  return new Set(status.nodes.filter((n) => n.state === "unreachable").map((n) => n.number));
}

export function healthOf(status: Status): Health {
  const down = downNodes(status);
  const spares = [...status.shards, ...(status.map_group ? [status.map_group] : [])].map(
    ({ replicas }) =>
      replicas.filter((node) => !down.has(node)).length - Math.floor(replicas.length / 2) - 1,
  );
  const counts = {
    up: status.nodes.length - down.size,
    mayFail: spares.length > 0 ? Math.min(...spares, status.may_fail ?? Infinity) : 0,
    shardsWithoutQuorum: spares.slice(0, status.shards.length).filter((spare) => spare < 0).length,
  };
  if (!status.map_group) return { ...counts, tone: "warn", title: "Starting" };
  if (counts.mayFail < 0) return { ...counts, tone: "bad", title: "No quorum" };
  if (down.size > 0) return { ...counts, tone: "warn", title: "Degraded" };
  if (status.verdict.includes("no leader")) return { ...counts, tone: "warn", title: "Electing" };
  if (status.refills?.some((one) => !one.new))
    return { ...counts, tone: "warn", title: "Catching up" };
  return { ...counts, tone: "good", title: "Healthy" };
}
