// The lab writes only to two keyspaces of its own, which have one shard on every node.

import { request, requestJson } from "../../api/http";
import type { Engine, Status } from "../../api/types";

export const LAB_KEYSPACES: Record<Engine, string> = {
  raft: "lab-raft",
  leaderless: "lab-leaderless",
};

export const PROBE_KEY = "probe";

export const WRITE_LEVELS: Record<Engine, [string, ...string[]]> = {
  raft: ["linearizable"],
  leaderless: ["one", "quorum", "all"],
};

/** How long a node may take, so that a cut-off one says so quickly. */
export const WAIT_MS = 1000;

export function missingKeyspaces(status: Status): [engine: string, name: string][] {
  return Object.entries(LAB_KEYSPACES).filter(
    ([, name]) => !status.keyspaces.some((one) => one.name === name),
  );
}

export async function createKeyspaces(base: string, status: Status): Promise<void> {
  // A number of replicas is refused while fewer nodes can take one.
  const rf = status.nodes.every(({ state }) => state === "up") ? status.nodes.length : "all";
  for (const [engine, name] of missingKeyspaces(status)) {
    const json = { name, engine, shards: 1, rf };
    await requestJson(base, "/v1/cluster/keyspaces", { json, timeoutMs: 15000 });
    await request(base, `/v1/${name}/${PROBE_KEY}`, {
      method: "PUT",
      body: "apple",
      timeoutMs: 15000,
    });
  }
}

export function keyPath(engine: Engine, key: string, level: string): string {
  return `/v1/${LAB_KEYSPACES[engine]}/${key}?level=${level}&wait=${WAIT_MS}`;
}
