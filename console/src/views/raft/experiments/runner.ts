// Runs one experiment on the real nodes: the faults and writes that it can use, the waits for what
// the nodes record, and the repair afterwards.
//
// No step relies on being quick. While an experiment sets up its faults, the lab holds the timers.
// All faults are caused under a lease, so the lab undoes them even if this page dies.

import { runCommand } from "../../../api/commands";
import { ApiError, messageOf, request } from "../../../api/http";
import type { Shard, TraceEvent } from "../../../api/types";
import type { Member } from "../../../state/cluster";
import type { LabControl } from "../../../state/lab";
import { nodeName } from "../../../state/terms";
import { explainError } from "../../lab/errors";
import type { Recording } from "../recording";
import { findKey } from "../shard_key";
import { type Step, stepsOf, timerAt } from "../steps";

export const EXPERIMENT_KEY = "raft-lab";
const POLL_MS = 50;
const RENEW_MS = 1000;
const WAIT_S = 25;
/** A browser keeps up to six connections to a node. Twice as many requests at once use them all. */
const POOL_REQUESTS = 12;

export type NodeEvent = TraceEvent & { node: number };

export interface Observation {
  notice: string;
  /** The episode ends with this event. */
  end: NodeEvent;
}

export interface Experiment {
  title: string;
  writes: boolean;
  holdsTimers: boolean;
  /** Throws if the nodes do something else than expected. */
  perform: (run: Runner) => Promise<Observation>;
}

export interface Episode {
  title: string;
  steps: Step[];
  notice: string;
  isAsExpected: boolean;
  /** Why the cluster may not be as it was. */
  leftover?: string;
}

export interface Setting {
  base: string;
  shard: Shard;
  holders: Member[];
  lab: LabControl;
  recording: Recording;
}

export class Runner {
  /** The leader at the start, and the other nodes. */
  leader = 0;
  followers: number[] = [];
  readonly nodes: number[];
  readonly majority: number;
  private startUs = Infinity; // The time of the first fault.
  private lease?: number;
  private isCancelled = false;
  private key?: string;
  private writes: Promise<unknown>[] = [];

  constructor(private setting: Setting) {
    this.nodes = setting.holders.map(({ number }) => number);
    this.majority = Math.floor(this.nodes.length / 2) + 1;
  }

  /** The events of all nodes since the experiment began, in their order. */
  events(): NodeEvent[] {
    return [...this.setting.recording.traces]
      .flatMap(([node, { events }]) =>
        events.filter(({ at_us }) => at_us > this.startUs).map((event) => ({ ...event, node })),
      )
      .sort((a, b) => a.at_us - b.at_us);
  }

  /** What the node's election timer showed at an event, or shows now. */
  timer(node: number, atUs?: number) {
    const trace = this.setting.recording.traces.get(node);
    return trace && timerAt(trace.timers, atUs ?? trace.now_us);
  }

  private state(node: number): TraceEvent["state"] | undefined {
    const trace = this.setting.recording.traces.get(node);
    return trace?.recording ? trace.events.at(-1)?.state : undefined;
  }

  private baseOf(node: number): string | null {
    return this.setting.holders.find(({ number }) => number === node)?.base ?? null;
  }

  private refresh() {
    return this.setting.recording.refresh(this.setting.holders);
  }

  /** `awaited` completes "waited for". */
  private async until<T>(awaited: string, find: () => T | undefined | false): Promise<T> {
    const deadline = performance.now() + 1000 * WAIT_S;
    for (;;) {
      if (this.isCancelled && this.lease !== undefined) throw new Error("cancelled");
      await this.refresh();
      const found = find();
      if (found) return found;
      if (performance.now() > deadline)
        throw new Error(`the page waited ${WAIT_S} s for ${awaited}`);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }

  /** Waits for the first event that matches. All events before it are known then. */
  async event(awaited: string, matches: (event: NodeEvent) => boolean): Promise<NodeEvent> {
    const found = await this.until(awaited, () => this.events().find(matches));
    await this.refresh();
    return this.events().find(matches) ?? found;
  }

  /** A node whose timer has run out no longer believes in its leader, and so grants pre-votes. */
  async timersRunOut(nodes: number[]): Promise<void> {
    await this.until("the timers to run out", () =>
      nodes.every((node) => this.timer(node)?.state === "held"),
    );
  }

  private async act(path: string, nodes: number[]): Promise<void> {
    const { faults } = await this.setting.lab.post(`${path}?lease=${this.lease}`);
    this.startUs = Math.min(this.startUs, faults.at(-1)?.at_us ?? Infinity);
    // A node reads the lab's orders once in a turn, and a request causes one.
    await Promise.all(nodes.map((node) => request(this.baseOf(node), "/livez")));
  }

  cutOff(nodes: number[]): Promise<void> {
    return this.act(`/nodes/${this.setting.lab.processList(nodes)}/isolate`, this.nodes);
  }

  rejoin(nodes: number[]): Promise<void> {
    return this.act(`/nodes/${this.setting.lab.processList(nodes)}/rejoin`, this.nodes);
  }

  cutLink(a: number, b: number): Promise<void> {
    const { processList } = this.setting.lab;
    return this.act(`/links/${processList([a])}/${processList([b])}/cut`, [a, b]);
  }

  heal(): Promise<void> {
    return this.act("/heal", []);
  }

  switchPreVoteOff(): Promise<void> {
    return this.act("/pre-vote/off", []);
  }

  releaseTimers(): Promise<void> {
    return this.act("/timers/release", []);
  }

  /** Also releases the other nodes' timers. */
  timeOut(nodes: number[]): Promise<void> {
    return this.act(`/nodes/${this.setting.lab.processList(nodes)}/timeout`, nodes);
  }

  private command(node: number, name: string, ...values: string[]): Promise<unknown> {
    const target = { base: this.baseOf(node), keyspace: this.setting.shard.keyspace ?? "" };
    return runCommand(target, name, this.key ?? "", ...values);
  }

  /** Resolves to the error that the client got, or to undefined if the write was acknowledged. */
  tryWrite(node: number, value: string): Promise<string | undefined> {
    const outcome = this.command(node, "RPUSH", value).then(() => undefined, messageOf);
    this.writes.push(outcome);
    return outcome;
  }

  /**
   * After a write with an unknown outcome, the next command on its connection waits for a commit. In
   * a minority it would then never reach the log, so this gets that wait over with.
   */
  private async settleConnections(node: number): Promise<void> {
    await Promise.all(Array.from({ length: POOL_REQUESTS }, () => this.command(node, "EXISTS")));
  }

  async write(node: number, value: string): Promise<void> {
    const error = await this.tryWrite(node, value);
    if (error !== undefined)
      throw new Error(`a write through ${nodeName(node)} failed. ${explainError(error)}`);
  }

  /** Waits until all nodes follow one leader, and know of all that it had committed. */
  private settle(): Promise<number> {
    let wanted = { term: 0, commit: 0 };
    return this.until("all nodes to follow one leader", () => {
      const leader = this.nodes.find((node) => this.state(node)?.role === "leader");
      const own = leader && this.state(leader);
      if (!own) return false;
      if (own.term !== wanted.term) wanted = { term: own.term, commit: own.last };
      const follows = (node: number) => {
        const state = this.state(node);
        return state?.leader === leader && state.term === own.term && state.commit >= wanted.commit;
      };
      return this.nodes.every(follows) && leader;
    });
  }

  private async begin({ writes, holdsTimers }: Experiment): Promise<void> {
    const { base, shard, lab } = this.setting;
    if (writes) this.key = await findKey(base, shard.keyspace ?? "", shard.id, EXPERIMENT_KEY);
    this.lease = (await lab.post("/lease/take")).lease ?? undefined;
    await lab.post(`/record/${shard.id}`);
    if (holdsTimers) {
      const leader = await this.settle();
      if (writes) await this.settleConnections(leader);
      await this.act("/timers/hold", this.nodes);
    }
    this.leader = await this.settle();
    this.followers = this.nodes.filter((node) => node !== this.leader);
  }

  private async replay(endUs: number): Promise<Step[]> {
    const { shard, lab, recording } = this.setting;
    await this.refresh();
    const faults = await lab.faults().catch(() => []);
    return stepsOf(recording.traces, faults, lab.membersOf, shard.keyspace).filter(
      ({ atUs }) => atUs >= this.startUs && atUs <= endUs,
    );
  }

  private async renewLease(): Promise<void> {
    // A lease that is lost makes the next fault fail, which ends the experiment.
    if (this.lease !== undefined) await this.setting.lab.renew(this.lease).catch(() => {});
  }

  /** Makes the lab undo the experiment's faults. */
  private async returnLease(): Promise<void> {
    const { lease } = this;
    this.lease = undefined;
    if (lease === undefined) return;
    await this.setting.lab.post(`/lease/return?lease=${lease}`).catch((error) => {
      const hasExpired = error instanceof ApiError && error.status === 409;
      if (!hasExpired) throw error;
    });
  }

  private async restore(): Promise<void> {
    if (this.lease === undefined) return;
    await this.returnLease();
    await Promise.all(this.writes); // A node may still pass a pending write on to the new leader.
    const leader = await this.settle();
    if (this.writes.length > 0) await this.command(leader, "DEL");
  }

  /** Ends the experiment at its next wait. */
  cancel(): void {
    this.isCancelled = true;
  }

  /** Does not throw: the episode says what went wrong. A clean cancellation has no episode. */
  async run(experiment: Experiment): Promise<Episode | undefined> {
    const { title, perform } = experiment;
    const healOnExit = () => void this.returnLease().catch(() => {});
    const renewals = setInterval(() => this.renewLease(), RENEW_MS);
    addEventListener("pagehide", healOnExit);
    const outcome = await this.begin(experiment)
      .then(() => perform(this))
      .then(
        ({ notice, end }) => ({ notice, endUs: end.at_us, isAsExpected: true }),
        (error) => ({
          notice: explainError(messageOf(error)),
          endUs: Infinity,
          isAsExpected: false,
        }),
      );
    const steps = await this.replay(outcome.endUs);
    const leftover = await this.restore().then(
      () => undefined,
      (error) => explainError(messageOf(error)),
    );
    removeEventListener("pagehide", healOnExit);
    clearInterval(renewals);
    if (this.isCancelled && leftover === undefined) return undefined;
    return { title, steps, notice: outcome.notice, isAsExpected: outcome.isAsExpected, leftover };
  }
}
