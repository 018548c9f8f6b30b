// The six experiments. Each causes its faults, checks in the nodes' records that its subject has
// occurred, and words what to notice from those records.

import { nodeName, nodeNames, nodeTitle } from "../../../state/terms";
import { capitalize, count } from "../../../ui/format";
import { explainError } from "../../lab/errors";
import type { Experiment, NodeEvent, Observation, Runner } from "./runner";

/** Waits until a new leader has committed the first entry of its term. */
function nextLeader(run: Runner): Promise<NodeEvent> {
  return run.event(
    "a new leader",
    ({ node, state }) =>
      node !== run.leader &&
      state.role === "leader" &&
      state.tail.at(state.commit - state.last - 1) === state.term,
  );
}

/** The nodes that voted for `candidate` in a term. */
function votersOf(run: Runner, candidate: number, term: number): number[] {
  const votes = run
    .events()
    .filter(({ state }) => state.term === term && state.voted_for === candidate);
  return [...new Set(votes.map(({ node }) => node))];
}

/** The timeout with which the winner of a term began its campaign. */
function winningTimeout(run: Runner, winner: NodeEvent): NodeEvent | undefined {
  return run
    .events()
    .findLast(
      ({ node, cause, at_us }) =>
        node === winner.node && cause === "timeout" && at_us < winner.at_us,
    );
}

async function election(run: Runner): Promise<Observation> {
  await run.cutOff([run.leader]);
  const end = await nextLeader(run);
  const { node, state } = end;
  if (!winningTimeout(run, end)) throw new Error(`${nodeName(node)} took over without a timeout`);
  const votes = votersOf(run, node, state.term).length;
  return {
    end,
    notice: `With ${nodeName(run.leader)} cut off, no heartbeat restarted the followers' timers, so they ran down. ${nodeTitle(node)} timed out, and won term ${state.term} with ${votes} of ${run.nodes.length} votes.`,
  };
}

/** In a bare majority a candidate needs every vote, so any two candidates split the vote. */
async function splitVote(run: Runner): Promise<Observation> {
  const rivals = run.followers.slice(0, run.majority);
  await run.cutOff(run.nodes.filter((node) => !rivals.includes(node)));
  await run.timersRunOut(rivals);
  await run.timeOut(rivals);
  const end = await nextLeader(run);
  const term = run.events().find(({ state }) => state.role === "candidate")?.state.term ?? 0;
  const candidates = rivals.filter((node) => votersOf(run, node, term).includes(node));
  if (candidates.length < 2 || end.state.term === term) {
    throw new Error(
      `the vote did not split: ${nodeName(candidates[0] ?? end.node)} asked for votes before another node had its pre-votes, and ${nodeName(end.node)} won term ${end.state.term}`,
    );
  }
  // The winner's timeout starts its next timer, so look just before that.
  const beforeUs = (run.timer(end.node, winningTimeout(run, end)?.at_us)?.at_us ?? 0) - 1;
  const drawn = rivals.map(
    (node) => `${count(run.timer(node, beforeUs)?.timeout_ms ?? 0)}\u00a0ms at ${nodeName(node)}`,
  );
  return {
    end,
    notice: `${capitalize(nodeNames(candidates))} voted for themselves in term ${term}, so nobody got a majority. Equal timeouts would repeat that, but the next ones were random (${drawn.join(", ")}), and ${nodeName(end.node)} won term ${end.state.term}.`,
  };
}

async function shorterLog(run: Runner): Promise<Observation> {
  const [behind = 0] = run.followers;
  await run.cutLink(run.leader, behind);
  await run.write(run.leader, "missed");
  await run.cutOff([run.leader]);
  await run.timersRunOut(run.followers);
  await run.timeOut([behind]);
  const end = await nextLeader(run);
  const refusal = run
    .events()
    .find(
      ({ outcome, message, at_us }) =>
        outcome === "log-behind" && message?.peers[0] === behind && at_us < end.at_us,
    );
  if (!refusal?.message || end.node === behind) {
    throw new Error(
      `no node refused ${nodeName(behind)} for its log, and ${nodeName(end.node)} won term ${end.state.term}`,
    );
  }
  return {
    end,
    notice: `${nodeTitle(behind)} timed out first, but its log ended at entry ${refusal.message.prev_index}, so ${nodeName(refusal.node)}, which had entry ${refusal.state.last}, refused it. ${nodeTitle(end.node)} won instead, and the committed write survived. Quorate refuses the pre-vote already, by the paper's rule for votes.`,
  };
}

/** Cuts off the leader with `company`, and writes through it. Returns when the write has failed. */
async function writeInMinority(run: Runner, company: number[]): Promise<NodeEvent> {
  await run.cutOff([run.leader, ...company]);
  const outcome = run.tryWrite(run.leader, "alone");
  const appended = await run.event(
    `${nodeName(run.leader)} to append the write`,
    ({ node, cause, state }) =>
      node === run.leader && cause === "local" && state.last > state.commit,
  );
  await run.releaseTimers();
  const error = await outcome;
  if (error === undefined) throw new Error("the write was acknowledged");
  if (!error.startsWith("OUTCOMEUNKNOWN"))
    throw new Error(`the write was refused. ${explainError(error)}`);
  return appended;
}

async function noMajority(run: Runner): Promise<Observation> {
  const company = run.followers.slice(0, run.nodes.length - run.majority - 1);
  const { last, term } = (await writeInMinority(run, company)).state;
  const end = await run.event(
    `${nodeName(run.leader)} to step down`,
    ({ node, outcome }) => node === run.leader && outcome === "no-majority",
  );
  if (end.state.commit >= last) throw new Error(`entry ${last} was committed`);
  const holders = run
    .events()
    .filter(({ state }) => state.tail[state.tail.length - 1 - (state.last - last)] === term);
  const copies = new Set(holders.map(({ node }) => node)).size;
  return {
    end,
    notice: `${nodeTitle(run.leader)} still believed that it led, and appended entry ${last}. It reached ${copies} of ${run.nodes.length} logs, so it stayed uncommitted (dashed), and the client was told that its outcome is unknown.`,
  };
}

async function replacedEntry(run: Runner): Promise<Observation> {
  const { last, term } = (await writeInMinority(run, [])).state;
  const winner = await nextLeader(run);
  await run.write(winner.node, "kept");
  await run.heal();
  const end = await run.event(
    `${nodeName(run.leader)} to replace its entry`,
    ({ node, outcome }) => node === run.leader && outcome === "replaced",
  );
  return {
    end,
    notice: `Two logs had different entries at index ${last}: that of ${nodeName(run.leader)} from term ${term}, and that of ${nodeName(winner.node)} from term ${winner.state.term}. The new leader's log won. The replaced write was never committed, so no client had been told that it succeeded.`,
  };
}

/** One follower is cut off: first with pre-vote, then without it, and then it returns. */
async function risingTerms(run: Runner): Promise<Observation> {
  const [alone = 0] = run.followers;
  await run.cutOff([alone]);
  const { term } = (
    await run.event(
      `${nodeName(alone)} to time out`,
      ({ node, state }) => node === alone && state.role === "pre-candidate",
    )
  ).state;
  await run.switchPreVoteOff();
  await run.event(
    `${nodeName(alone)} to start three terms`,
    ({ node, state }) => node === alone && state.term >= term + 3,
  );
  await run.rejoin([alone]);
  const deposed = await run.event(
    `${nodeName(run.leader)} to step down`,
    ({ node, state }) => node === run.leader && state.role !== "leader",
  );
  if (deposed.state.term < term + 3)
    throw new Error(`${nodeName(run.leader)} stopped leading before ${nodeName(alone)} returned`);
  const end = await run.event(
    "the next leader",
    ({ state }) => state.role === "leader" && state.term >= deposed.state.term,
  );
  return {
    end,
    notice: `With pre-vote, cut-off ${nodeName(alone)} stayed in term ${term}. Without it, each timeout began a term that it could not win, as in the paper. On its return, its term ${deposed.state.term} deposed ${nodeName(run.leader)}, a working leader, and writes had to wait until ${nodeName(end.node)} won term ${end.state.term}.`,
  };
}

export const EXPERIMENTS: Experiment[] = [
  { title: "Election after a timeout", writes: false, holdsTimers: false, perform: election },
  { title: "Split vote", writes: false, holdsTimers: true, perform: splitVote },
  { title: "Candidate with a shorter log", writes: true, holdsTimers: true, perform: shorterLog },
  { title: "Write without a majority", writes: true, holdsTimers: true, perform: noMajority },
  { title: "Deposed leader's entry", writes: true, holdsTimers: true, perform: replacedEntry },
  { title: "Terms without pre-vote", writes: false, holdsTimers: false, perform: risingTerms },
];
