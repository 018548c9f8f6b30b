// Which cluster the page believes. A recovery makes a new cluster from the survivors, while the nodes
// that it has left out may go on answering for the old one.

import type { Status } from "../api/types";

/** The ids of the clusters that a recovery has replaced. */
const abandoned = new Set<string>();

/** A node of 0.7.0 does not name its former clusters, but a recovery raises the map's version. */
export function succeeds(status: Status | undefined, before: Status | undefined): boolean {
  const id = before?.cluster_id;
  if (!before || !id || !status?.cluster_id || status.cluster_id === id) return false;
  return status.former_clusters?.includes(id) ?? status.map_version > before.map_version;
}

/** Takes note of an answer that follows `before`. Returns whether its cluster was abandoned. */
export function isAbandoned(status: Status, before: Status | undefined): boolean {
  if (abandoned.has(status.cluster_id ?? "")) return true;
  for (const id of status.former_clusters ?? []) abandoned.add(id);
  if (before?.cluster_id && succeeds(status, before)) abandoned.add(before.cluster_id);
  return false;
}
