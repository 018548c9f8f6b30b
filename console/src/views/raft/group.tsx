// One Raft group on one screen: its nodes and logs, live or in a replay.

import { useEffect, useRef, useState } from "preact/hooks";
import type { RaftReplica, Replica, Shard } from "../../api/types";
import type { Member } from "../../state/cluster";
import { type LabControl, useLab } from "../../state/lab";
import { type ByNode, fresh } from "../../state/poll";
import { nodeTitle } from "../../state/terms";
import { count } from "../../ui/format";
import { Badge, Button, Card, Check } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { Actions } from "./actions";
import { Circle } from "./circle";
import { Conclusion, Experiments } from "./experiments/panel";
import type { Episode } from "./experiments/runner";
import { Logs } from "./logs";
import { Player } from "./player";
import { useRecording } from "./recording";
import { type Frame, type Step, stepsOf, troublesOf } from "./steps";

const TIMERS =
  "The bar in a node is its election timer: the time left, of a timeout that it drew at random. A message from the leader restarts it.";

function summaryOf(raft: RaftReplica, progress?: RaftReplica["followers"][number]): string {
  if (progress && raft.quiet) return "The group is quiet, so its timer is stopped.";
  if (progress?.state === "snapshot") return "Receiving a snapshot from the leader.";
  if (progress?.match === 0) return "The leader has not heard from it in this term.";
  if (progress) return `The leader knows that it has index ${count(progress.match)}.`;
  if (raft.role !== "leader") return "No leader answers this page.";
  return raft.quiet ? "Quiet, so it sends no heartbeats." : "Replicating to its followers.";
}

function keySteps(steps: Step[]): Step[] {
  return steps.filter((step, i) => !step.isRoutine || i === steps.length - 1);
}

function liveFrame(nodes: number[], replicas: ByNode<Replica>, lab: LabControl): Frame {
  const silent = nodes.filter((node) => replicas[node]?.error !== undefined);
  return {
    replicas: Object.fromEntries(
      nodes.map((node) => [node, replicas[node]?.data?.raft ?? undefined]),
    ),
    troubles: {
      ...Object.fromEntries(silent.map((node) => [node, "no answer"])),
      ...troublesOf(
        lab.processes.map(({ state }) => state),
        lab.membersOf,
      ),
    },
    cutLinks: lab.loaded.data?.cut_links.map(lab.membersOf) ?? [],
  };
}

export function Group(
  props: ViewProps & {
    shard: Shard;
    holders: Member[];
    replicas: ByNode<Replica>;
    leader?: RaftReplica & { node: number };
  },
) {
  const { session, shard, holders, replicas, leader } = props;
  const lab = useLab(session.lab && session.admin, props.base, props.members, shard.id);
  const recording = useRecording(session.lab ? holders : [], shard.id);
  const [chosen, setChosen] = useState<number[]>([]);
  const [episode, setEpisode] = useState<Episode>();
  const isRunning = lab.isExperimenting;
  const [steps, setSteps] = useState<Step[]>([]);
  const [at, seek] = useState(0);
  const nodes = holders.map(({ number }) => number);
  const step = steps[at];
  const isReplaying = step !== undefined;
  const screen = useRef<HTMLDivElement>(null);
  // On a narrow screen, the buttons that start a replay are far below the nodes.
  useEffect(() => {
    const { current } = screen;
    if (isReplaying && current && current.offsetHeight > innerHeight) current.scrollIntoView();
  }, [isReplaying]);
  const frame = step ?? liveFrame(nodes, replicas, lab);
  const member =
    holders.find(({ number }) => number === (chosen.at(-1) ?? leader?.node)) ?? holders[0];
  const raft = member && fresh(replicas[member.number])?.raft;
  const selected = chosen.length > 0 || !member ? chosen : [member.number];
  const select = (node: number, adds: boolean) => {
    const others = adds ? chosen.filter((one) => one !== node) : [];
    setChosen(adds && chosen.includes(node) ? others : [...others, node]);
  };
  // A leader has no election timer, so with it selected, Time out acts on its followers.
  const timed = (selected.length === 1 && raft?.role === "leader" ? nodes : selected).filter(
    (node) => !frame.troubles[node] && frame.replicas[node]?.role !== "leader",
  );
  const hasLab = nodes.every(lab.processOf);
  const hasFaults = !step && hasLab && !isRunning;
  const hasRecord = [...recording.traces.values()].some(({ events }) => events.length > 0);
  const replay = async () => {
    await recording.refresh();
    const all = stepsOf(
      recording.traces,
      lab.loaded.data?.faults ?? [],
      lab.membersOf,
      shard.keyspace,
    );
    setEpisode(undefined);
    setSteps(all);
    seek(all.findLastIndex(({ beginsIncident }) => beginsIncident));
  };
  const showEpisode = (ended?: Episode) => {
    setEpisode(ended);
    setSteps(keySteps(ended?.steps ?? []));
    seek(0);
  };
  const showSteps = (shown: Step[]) => {
    setSteps(shown);
    seek(shown.findLastIndex(({ atUs }) => atUs <= (step?.atUs ?? 0)));
  };
  const toggleLink = (a: number, b: number, isCut: boolean) =>
    lab.act(
      `/links/${lab.processOf(a)?.number}/${lab.processOf(b)?.number}/${isCut ? "restore" : "cut"}`,
    );
  return (
    <div ref={screen} class={step ? "group replaying" : "group"}>
      <Card
        title={
          <>
            Nodes <Badge tone={step ? "warn" : "good"}>{step ? "replay" : "live"}</Badge>
          </>
        }
        aside={
          hasFaults && (
            <>
              Click a node (Shift adds one), or a link's dot{" "}
              <Button disabled={!lab.canHeal} onClick={() => lab.act("/heal")}>
                Heal
              </Button>
            </>
          )
        }
      >
        <Circle
          nodes={nodes}
          frame={frame}
          step={step}
          traces={recording.traces}
          selected={step || isRunning ? [] : selected}
          onSelect={select}
          onLink={hasFaults ? toggleLink : undefined}
        />
        {step && (episode ? <Conclusion of={episode} /> : <p class="muted small">{TIMERS}</p>)}
        {member && !step && !isRunning && (
          <>
            <p class="small selection">
              <strong>{nodeTitle(member.number)}</strong>
              {raft &&
                `: commit ${count(raft.commit)}, applied ${count(raft.applied)}. ${summaryOf(
                  raft,
                  leader?.followers.find(({ node }) => node === member.number),
                )}`}
            </p>
            <Actions
              member={member}
              shard={shard}
              base={props.base}
              lab={lab}
              mayWrite={session.write}
              isLeader={raft?.role === "leader"}
              timed={recording.isOff ? [] : timed}
              traces={recording.traces}
              onUse={() => setChosen(selected)}
            />
          </>
        )}
      </Card>
      <div class="stack">
        <Logs nodes={nodes} frame={frame} keyspace={shard.keyspace} />
        <Card
          title={(step && episode?.title) || "Replay"}
          class="replay"
          aside={
            session.lab && (
              <>
                {hasFaults && !recording.isOff && (
                  <Check
                    checked={lab.loaded.data?.pre_vote ?? true}
                    onChange={(isOn) => lab.act(`/pre-vote/${isOn ? "on" : "off"}`)}
                  >
                    Pre-vote
                  </Check>
                )}
                {recording.isOff && lab.loaded.data && !isRunning && (
                  <Button onClick={() => lab.act(`/record/${shard.id}`)}>Record this group</Button>
                )}
                <Button
                  kind={step ? undefined : "primary"}
                  disabled={!step && (!hasRecord || isRunning)}
                  onClick={step ? () => showEpisode() : replay}
                >
                  {step ? "Back to live" : "Replay"}
                </Button>
              </>
            )
          }
        >
          {step ? (
            <Player steps={steps} at={at} seek={seek} isEpisode={episode !== undefined}>
              {episode && (
                <Check
                  checked={steps === episode.steps}
                  onChange={(all) => showSteps(all ? episode.steps : keySteps(episode.steps))}
                >
                  All {count(episode.steps.length)} steps
                </Check>
              )}
            </Player>
          ) : (
            <>
              <p>
                {!session.lab
                  ? "Nodes record their messages and timers only under quorate dev."
                  : recording.isOff
                    ? "This group is not being recorded. The lab records the group that an administrator opened last."
                    : `Write or cause a fault, and then replay the nodes' messages one at a time.${hasLab ? " Or run an experiment:" : ""}`}
              </p>
              {hasLab && (
                <Experiments
                  setting={{ base: props.base, shard, holders, lab, recording }}
                  replicas={replicas}
                  mayWrite={session.write}
                  onEnd={showEpisode}
                />
              )}
              {episode && <Conclusion of={episode} />}
            </>
          )}
        </Card>
      </div>
    </div>
  );
}
