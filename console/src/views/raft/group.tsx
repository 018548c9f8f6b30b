// One Raft group on one screen: its nodes and logs, live or in a replay.

import { useState } from "preact/hooks";
import type { RaftReplica, Replica, Shard } from "../../api/types";
import type { Member } from "../../state/cluster";
import { type LabControl, useLab } from "../../state/lab";
import { type ByNode, fresh } from "../../state/poll";
import { nodeTitle } from "../../state/terms";
import { count } from "../../ui/format";
import { Badge, Button, Card } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { Actions } from "./actions";
import { Circle } from "./circle";
import { Logs } from "./logs";
import { Player } from "./player";
import { useRecording } from "./recording";
import { type Frame, type Step, stepsOf, troublesOf } from "./steps";

const ROLES =
  "A pre-candidate asks whether it could win before it starts a new term, so a node that is cut off cannot depose a working leader. A candidate asks for real votes.";

function summaryOf(raft: RaftReplica, progress?: RaftReplica["followers"][number]): string {
  if (progress?.state === "snapshot") return "Receiving a snapshot from the leader.";
  if (progress?.match === 0) return "The leader has not heard from it in this term.";
  if (progress) return `The leader knows that it has index ${count(progress.match)}.`;
  if (raft.role !== "leader") return "No leader answers this page.";
  return raft.quiet ? "Idle: it sends no heartbeats." : "Replicating to its followers.";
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
  const [chosen, setChosen] = useState<number>();
  const [steps, setSteps] = useState<Step[]>([]);
  const [at, seek] = useState(0);
  const nodes = holders.map(({ number }) => number);
  const step = steps[at];
  const frame = step ?? liveFrame(nodes, replicas, lab);
  const member = holders.find(({ number }) => number === (chosen ?? leader?.node)) ?? holders[0];
  const raft = member && fresh(replicas[member.number])?.raft;
  const hasFaults = !step && nodes.every(lab.processOf);
  const hasRecord = [...recording.traces.values()].some(({ events }) => events.length > 0);
  const replay = async () => {
    await recording.refresh();
    const all = stepsOf(recording.traces, lab.loaded.data?.faults ?? [], lab.membersOf);
    setSteps(all);
    seek(all.findLastIndex(({ beginsIncident }) => beginsIncident));
  };
  const toggleLink = (a: number, b: number, isCut: boolean) =>
    lab.act(
      `/links/${lab.processOf(a)?.number}/${lab.processOf(b)?.number}/${isCut ? "restore" : "cut"}`,
    );
  return (
    <div class="group">
      <Card
        title={
          <>
            Nodes <Badge tone={step ? "warn" : "good"}>{step ? "replay" : "live"}</Badge>
          </>
        }
        aside={
          hasFaults && (
            <>
              Click a node, or a link's dot{" "}
              <Button disabled={frame.cutLinks.length === 0} onClick={() => lab.act("/heal")}>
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
          selected={step ? undefined : member?.number}
          onSelect={setChosen}
          onLink={hasFaults ? toggleLink : undefined}
        />
        {step && <p class="muted small">{ROLES}</p>}
        {member && !step && (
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
              onUse={() => setChosen(member.number)}
            />
          </>
        )}
      </Card>
      <div class="stack">
        <Logs nodes={nodes} frame={frame} />
        <Card
          title="Replay"
          class="replay"
          aside={
            session.lab && (
              <>
                {recording.isOff && lab.loaded.data && (
                  <Button onClick={() => lab.act(`/record/${shard.id}`)}>Record this group</Button>
                )}
                <Button
                  kind={step ? undefined : "primary"}
                  disabled={!step && !hasRecord}
                  onClick={step ? () => setSteps([]) : replay}
                >
                  {step ? "Back to live" : "Replay"}
                </Button>
              </>
            )
          }
        >
          {step ? (
            <Player steps={steps} at={at} seek={seek} />
          ) : (
            <>
              <p>
                {!session.lab
                  ? "Nodes record their messages only under quorate dev."
                  : recording.isOff
                    ? "This group is not being recorded. The lab records the group that an administrator opened last."
                    : "The nodes are recording this group. Write, or kill the leader, and then replay what they did, one message at a time."}
              </p>
              <p class="muted small">{ROLES}</p>
            </>
          )}
        </Card>
      </div>
    </div>
  );
}
