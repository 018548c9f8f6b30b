// Loading and polling. A hidden tab sends nothing, and a request is never overtaken by the next.

import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError, messageOf, requestJson } from "../api/http";
import type { Member } from "./cluster";

/** With both `data` and `error`, the data are stale. With neither, they are loading. */
export interface Loaded<T> {
  data?: T;
  error?: string;
  isForbidden?: boolean; // The error is that the user lacks a permission.
  at?: number; // When `data` arrived.
}

/** Runs `step` now, and again `intervalMs()` after each end. Returns a function that stops it. */
export function repeat(
  step: (isStopped: () => boolean) => Promise<void>,
  intervalMs: () => number,
): () => void {
  let stopped = false;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const run = async (isFirst: boolean) => {
    if (isFirst || !document.hidden) await step(() => stopped);
    if (!stopped && intervalMs() > 0) timer = setTimeout(() => run(false), intervalMs());
  };
  void run(true);
  return () => {
    stopped = true;
    clearTimeout(timer);
  };
}

async function attempt<T>(load: () => Promise<T>): Promise<Loaded<T>> {
  try {
    return { data: await load(), error: undefined, isForbidden: false, at: Date.now() };
  } catch (error) {
    return {
      error: messageOf(error),
      isForbidden: error instanceof ApiError && error.status === 403,
    };
  }
}

/**
 * Loads what `identity` names (null: nothing), once or every `intervalMs`. A new `revision` loads it
 * again, and keeps the old data on the screen meanwhile.
 */
export function useLoad<T>(
  identity: string | null,
  load: () => Promise<T>,
  { intervalMs = 0, revision = 0 }: { intervalMs?: number; revision?: number | string } = {},
): Loaded<T> {
  const [state, setState] = useState<Loaded<T> & { identity?: string }>({});
  const latest = useRef(load);
  latest.current = load;
  // biome-ignore lint/correctness/useExhaustiveDependencies: a new revision restarts the loop.
  useEffect(() => {
    if (identity === null) return undefined;
    return repeat(
      async (isStopped) => {
        const result = await attempt(latest.current);
        if (isStopped()) return;
        setState((old) => ({ ...(old.identity === identity && old), ...result, identity }));
      },
      () => intervalMs,
    );
  }, [identity, intervalMs, revision]);
  return state.identity === identity ? state : {};
}

export type ByNode<T> = Record<number, Loaded<T> | undefined>;

/** As useLoad, of each member. One that hangs does not hold up the others. */
export function useLoadEach<T>(
  members: Member[],
  identity: string,
  load: (member: Member) => Promise<T>,
  intervalMs: number,
): ByNode<T> {
  const [state, setState] = useState<{ identity?: string; nodes: ByNode<T> }>({ nodes: {} });
  const latest = useRef({ members, load });
  latest.current = { members, load };
  const addresses = members.map((member) => `${member.number}=${member.base}`).join();
  // biome-ignore lint/correctness/useExhaustiveDependencies: `addresses` stands for the members.
  useEffect(() => {
    const stops = latest.current.members.map((member) =>
      repeat(
        async (isStopped) => {
          const result = await attempt(() => latest.current.load(member));
          if (isStopped()) return;
          setState((old) => {
            const nodes = old.identity === identity ? old.nodes : {};
            const node = { ...nodes[member.number], ...result };
            return { identity, nodes: { ...nodes, [member.number]: node } };
          });
        },
        () => intervalMs,
      ),
    );
    return () => {
      for (const stop of stops) stop();
    };
  }, [addresses, identity, intervalMs]);
  return state.identity === identity ? state.nodes : {};
}

/** Polls one route of each member. */
export function useEach<T>(members: Member[], path: string, intervalMs: number): ByNode<T> {
  return useLoadEach(members, path, (member) => requestJson<T>(member.base, path), intervalMs);
}

/** The data, unless they are stale. */
export function fresh<T>(loaded: Loaded<T> | undefined): T | undefined {
  return loaded?.error === undefined ? loaded?.data : undefined;
}

/** A change that the user asks for: whether it is under way, and why it failed. */
export function useAction() {
  const [state, setState] = useState<{ busy: boolean; error?: string }>({ busy: false });
  const run = async (action: () => Promise<unknown>) => {
    setState({ busy: true });
    const { error } = await attempt(action);
    setState({ busy: false, error });
  };
  return { ...state, run };
}
