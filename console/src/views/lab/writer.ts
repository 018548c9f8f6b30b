// The lab's workload. It goes on while other views are open.
//
// One writer for each node writes keys that are all different. A checker reads the acknowledged
// ones back at the strongest level, again and again: one that is missing there is lost.

import { READ_LEVELS, runCommand } from "../../api/commands";
import { ApiError, request } from "../../api/http";
import type { Engine } from "../../api/types";
import type { Member } from "../../state/cluster";
import { repeat } from "../../state/poll";
import { Store } from "../../state/store";
import { keyPath, LAB_KEYSPACES, WAIT_MS } from "./keyspaces";

export type Outcome = "acknowledged" | "refused" | "unknown";

const WRITE_INTERVAL_MS = 250;
const CHECK_INTERVAL_MS = 1000;
const CHECK_COUNT = 200;
const RECENT_COUNT = 80;
/** A run ends before its first keys expire. */
const RUN_MS = 3_600_000;
const TTL_MS = 2 * RUN_MS;

export interface Totals extends Record<Outcome, number> {
  isRunning: boolean;
  engine: Engine;
  level: string;
  checked: number; // Acknowledged writes that have been read back at least once.
  lost: number;
  recent: Record<number, { id: number; outcome: Outcome }[] | undefined>; // By node.
}

const ZERO = { acknowledged: 0, refused: 0, unknown: 0, checked: 0, lost: 0, recent: {} };

export const workload = new Store<Totals>({
  ...ZERO,
  isRunning: false,
  engine: "raft",
  level: "linearizable",
});

class Run {
  private prefix = `run:${Date.now().toString(36)}:`;
  private endsAt = Date.now() + RUN_MS;
  private nextId = 0;
  private acknowledged: number[] = [];
  private lost = new Set<number>();
  private checked = 0;
  private recheckAt = 0;
  private checks = 0;
  private stopWriters: (() => void)[];
  private stopChecker: () => void;

  constructor(
    private nodes: Member[],
    private engine: Engine,
    private level: string,
  ) {
    this.stopWriters = nodes.map((node) =>
      repeat(
        () => this.write(node),
        () => WRITE_INTERVAL_MS,
      ),
    );
    this.stopChecker = repeat(
      () => this.check(),
      () => CHECK_INTERVAL_MS,
    );
  }

  /** The checker goes on: a later fault may still lose a write. */
  stopWriting(): void {
    for (const stop of this.stopWriters) stop();
    workload.update({ isRunning: false });
  }

  end(): void {
    this.stopWriting();
    this.stopChecker();
  }

  private async write(node: Member): Promise<void> {
    const id = this.nextId++;
    const path = `${keyPath(this.engine, this.prefix + id, this.level)}&ttl=${TTL_MS}`;
    let outcome: Outcome = "acknowledged";
    try {
      await request(node.base, path, { method: "PUT", body: String(id), timeoutMs: 2 * WAIT_MS });
      this.acknowledged.push(id);
    } catch (error) {
      const isRefused = error instanceof ApiError && error.status !== 0 && error.status !== 504;
      outcome = isRefused ? "refused" : "unknown";
    }
    if (run !== this) return;
    const { recent } = workload.value;
    const own = [...(recent[node.number] ?? []), { id, outcome }].slice(-RECENT_COUNT);
    workload.update({
      [outcome]: workload.value[outcome] + 1,
      recent: { ...recent, [node.number]: own },
    });
  }

  /** Reads the writes that were never checked, and the next of those that were. */
  private async check(): Promise<void> {
    if (Date.now() > this.endsAt) return this.end();
    const added = this.acknowledged.slice(this.checked, this.checked + CHECK_COUNT);
    const old = this.acknowledged.slice(
      this.recheckAt,
      Math.min(this.recheckAt + CHECK_COUNT, this.checked),
    );
    const ids = [...added, ...old];
    if (ids.length === 0) return;
    const target = {
      base: this.nodes[this.checks++ % this.nodes.length]?.base ?? null,
      keyspace: LAB_KEYSPACES[this.engine],
      level: READ_LEVELS[this.engine][0],
      timeoutMs: 2 * WAIT_MS,
    };
    const keys = ids.map((id) => this.prefix + id);
    const values = await runCommand<(string | null)[]>(target, "MGET", ...keys).catch(() => null);
    if (values === null || run !== this) return; // The next check asks another node.
    ids.forEach((id, i) => {
      if (values[i] === String(id)) this.lost.delete(id);
      else this.lost.add(id);
    });
    this.recheckAt = old.length < CHECK_COUNT ? 0 : this.recheckAt + CHECK_COUNT;
    this.checked += added.length;
    if (this.recheckAt >= this.checked) this.recheckAt = 0;
    workload.update({ checked: this.checked, lost: this.lost.size });
  }
}

let run: Run | undefined;

export function startWorkload(nodes: Member[]): void {
  run?.end();
  workload.update({ ...ZERO, isRunning: true });
  run = new Run(nodes, workload.value.engine, workload.value.level);
}

export function stopWorkload(): void {
  run?.stopWriting();
}
