// The lab of `quorate dev`: faults on real nodes, a workload, and one key read in every way.

import type { Replica } from "../../api/types";
import { connect } from "../../state/cluster";
import { type Process, useLab } from "../../state/lab";
import { fresh, useAction, useEach } from "../../state/poll";
import { href } from "../../state/route";
import { mainShard, nodeList, nodeTitle, shardTitle } from "../../state/terms";
import { capitalize, plural } from "../../ui/format";
import { Await, Badge, Button, Card, Empty, Failure } from "../../ui/widgets";
import { useRecording } from "../raft/recording";
import { RoleBadge } from "../raft/role";
import type { ViewProps } from "../view";
import { explainError } from "./errors";
import { createKeyspaces, LAB_KEYSPACES, missingKeyspaces } from "./keyspaces";
import { Probe } from "./probe";
import { Workload } from "./workload";

function NodeCard(props: { node: Process; replica?: Replica; act: (path: string) => void }) {
  const { number, state, isolated, member, address } = props.node;
  const name = member ? nodeTitle(member.number) : capitalize(props.node.name);
  const raft = state === "running" ? props.replica?.raft : undefined;
  const isAlive = state === "running" || state === "paused";
  const button = (action: string, text: string, isPossible = true) => (
    <Button
      kind={action === "kill" ? "danger" : undefined}
      label={`${text} ${name.toLowerCase()}`}
      disabled={!isPossible}
      onClick={() => props.act(`/nodes/${number}/${action}`)}
    >
      {text}
    </Button>
  );
  return (
    <li class={`process ${state} ${isolated ? "isolated" : ""}`}>
      <div class="spread">
        <h3>{name}</h3>
        <span class="buttons">
          {isolated && <Badge tone="warn">cut off</Badge>}
          {raft && <RoleBadge of={raft} />}
          <Badge
            tone={state === "running" ? "good" : isAlive || state === "restarting" ? "warn" : "bad"}
          >
            {state}
          </Badge>
        </span>
      </div>
      <p class="muted small">
        {props.node.name === name.toLowerCase() ? address : `${props.node.name} at ${address}`}
        {raft && ` · term ${raft.term} · commit ${raft.commit}`}
      </p>
      <div class="buttons">
        {button("kill", "Kill", isAlive)}
        {state === "paused"
          ? button("resume", "Resume")
          : button("pause", "Pause", state === "running")}
        {button("restart", isAlive ? "Restart" : "Start")}
        {isolated ? button("rejoin", "Rejoin") : button("isolate", "Cut off")}
      </div>
    </li>
  );
}

function Bench({ status, members, base }: ViewProps) {
  const main = mainShard(status, LAB_KEYSPACES.raft);
  const isRaft = status.keyspaces.some(
    ({ name, engine }) => name === main?.keyspace && engine === "raft",
  );
  const shard = isRaft ? main?.id : undefined;
  const { loaded: lab, processes, act, error, canHeal } = useLab(true, base, members, shard);
  const setup = useAction();
  const nodes = processes.flatMap(({ member }) => member ?? []);
  const running = processes.flatMap(({ member, state }) =>
    member && state === "running" ? [member] : [],
  );
  const watched = isRaft ? running : [];
  const replicas = useEach<Replica>(watched, `/v1/cluster/shards/${shard}`, 400);
  useRecording(watched, shard ?? 0); // A killed node takes its record with it.
  const cutLinks = lab.data?.cut_links.length ?? 0;
  const cutOff = processes
    .filter(({ isolated }) => isolated)
    .flatMap(({ member }) => member?.number ?? []);
  const rest = nodes.map(({ number }) => number).filter((number) => !cutOff.includes(number));
  const create = async () => {
    await createKeyspaces(base, status);
    connect();
  };
  return (
    <>
      <Card
        title="Nodes"
        aside={
          <>
            <span role="status">
              {cutOff.length > 0 && rest.length > 0
                ? `Partition: ${nodeList(rest)} | ${nodeList(cutOff)}`
                : cutLinks > 0
                  ? `${plural(cutLinks, "link")} cut`
                  : "No partition"}
            </span>
            <Button kind="primary" disabled={!canHeal} onClick={() => act("/heal")}>
              Heal
            </Button>
          </>
        }
      >
        <Failure error={error && explainError(error)} />
        <Await of={lab}>
          {() => (
            <ul class="grid thirds">
              {processes.map((node) => (
                <NodeCard
                  key={node.number}
                  node={node}
                  replica={fresh(replicas[node.member?.number ?? 0])}
                  act={act}
                />
              ))}
            </ul>
          )}
        </Await>
        <p class="muted small">
          These are real processes. Nodes that are cut off reach each other and their clients, but
          not the rest.{" "}
          {shard !== undefined && (
            <>
              Roles are those in{" "}
              <a href={href("raft", { shard: String(shard) })}>{shardTitle(shard).toLowerCase()}</a>
              , where you can replay what happened, and run six experiments on Raft.
            </>
          )}
        </p>
      </Card>
      {missingKeyspaces(status).length > 0 || setup.busy ? (
        <Card title="Experiments">
          <Empty title="The lab writes to keyspaces of its own">
            <p>
              It creates {LAB_KEYSPACES.raft} and {LAB_KEYSPACES.leaderless}, and leaves your keys
              alone.
            </p>
            <Button
              kind="primary"
              disabled={setup.busy || processes.length === 0}
              onClick={() => setup.run(create)}
            >
              Create the lab's keyspaces
            </Button>
          </Empty>
          <Failure error={setup.error && explainError(setup.error)} />
        </Card>
      ) : (
        <>
          <Workload nodes={nodes} />
          <Probe nodes={nodes} cutOff={cutOff} />
        </>
      )}
    </>
  );
}

export function Lab(props: ViewProps) {
  return props.session.admin ? (
    <Bench {...props} />
  ) : (
    <Empty title="No permission">The lab is for administrators.</Empty>
  );
}
