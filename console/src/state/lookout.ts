// Looks for the members that the asked node cannot reach. The browser may reach them, and they may
// know better: they can be the other side of a broken link, or have been recovered without that node.

import { ApiError, requestJson } from "../api/http";
import type { Status } from "../api/types";
import { cluster, connect, type Member, pace } from "./cluster";
import { isAbandoned, succeeds } from "./lineage";
import { repeat } from "./poll";
import { Store } from "./store";

const INTERVAL_MS = 2000;
/** A recovery restarts the survivors, which must not look lost meanwhile. */
const RESTART_MS = 60_000;

/** A node that `refuses` runs, but does not count this page's origin as a member of its cluster. */
type Presence = "silent" | "runs" | "refuses";

interface Sighting {
  presence: Presence;
  last: Presence; // What the latest look alone has found.
  answeredAt: number;
}

/** By member number. It has the missed members that were looked for, and a cut-off asked node. */
export const lookout = new Store<{ nodes: Record<number, Sighting | undefined> }>({ nodes: {} });

async function find(base: string): Promise<Presence> {
  try {
    const status = await requestJson<Status>(base, "/status", { timeoutMs: pace(2000) });
    const shown = cluster.value.status;
    if (succeeds(status, shown) && !isAbandoned(status, shown)) connect(base);
    return "runs";
  } catch (error) {
    if (error instanceof ApiError && error.status !== 0) return "runs";
  }
  // Without CORS the page cannot read the answer, but it learns that there is one.
  const signal = AbortSignal.timeout(INTERVAL_MS);
  return fetch(`${base}/livez`, { mode: "no-cors", credentials: "omit", signal }).then(
    () => "refuses",
    () => "silent",
  );
}

async function sight({ number, base }: Member): Promise<[number, Sighting]> {
  const last = base === null ? "silent" : await find(base);
  const old = lookout.value.nodes[number];
  if (last === "silent") {
    const isRecent = old && Date.now() - old.answeredAt < RESTART_MS;
    return [number, isRecent ? { ...old, last } : { presence: last, last, answeredAt: 0 }];
  }
  // A node that starts between the two requests seems to refuse, once.
  const presence = old?.last === "refuses" ? last : "runs";
  return [number, { presence, last, answeredAt: Date.now() }];
}

repeat(
  async () => {
    const { members, status, error, needsLogin } = cluster.value;
    const missed = members.filter(({ state }) => error !== undefined || state === "unreachable");
    const nodes = Object.fromEntries(needsLogin ? [] : await Promise.all(missed.map(sight)));
    // If a recovery restarts the asked node, the page moves to the other side, which misses it.
    if (status?.map_group?.available === false) {
      nodes[status.self] ??= { presence: "runs", last: "runs", answeredAt: Date.now() };
    }
    if (Object.keys({ ...nodes, ...lookout.value.nodes }).length > 0) lookout.update({ nodes });
  },
  () => pace(INTERVAL_MS),
);

export function membersThat(presence: Presence, members: Member[]): Member[] {
  return members.filter(({ number }) => lookout.value.nodes[number]?.presence === presence);
}

/** The members that the asked node misses, unless this browser has found them silent too. */
export function mayBeRunning(members: Member[]): Member[] {
  const silent = membersThat("silent", members);
  return members.filter((member) => member.state === "unreachable" && !silent.includes(member));
}
