// The lab of `quorate dev`: faults on real nodes, a workload, and one key read in every way.

import { useState } from "preact/hooks";
import { requestJson } from "../../api/http";
import type { LabNode, Replica } from "../../api/types";
import { connect, type Member } from "../../state/cluster";
import { fresh, useAction, useEach, useLoad } from "../../state/poll";
import { href } from "../../state/route";
import { Await, Badge, Button, Card, Empty, Failure } from "../../ui/widgets";
import { RoleBadge } from "../raft/role";
import type { ViewProps } from "../view";
import { createKeyspaces, LAB_KEYSPACES, missingKeyspaces } from "./keyspaces";
import { Probe } from "./probe";
import { Workload } from "./workload";

interface Access {
  url: string;
  token: string;
}

/** Kept, because a node must be restartable when none is left to say where the lab is. */
let access: Access | undefined;

async function askLab(base: string, path: string, method = "GET"): Promise<LabNode[]> {
  access ??= await requestJson<Access>(base, "/v1/cluster/lab");
  const headers = { Authorization: `Bearer ${access.token}` };
  return (
    await requestJson<{ nodes: LabNode[] }>(access.url, `/v1/lab${path}`, { method, headers })
  ).nodes;
}

type Process = LabNode & { member?: Member };

function NodeCard(props: { node: Process; replica?: Replica; act: (path: string) => void }) {
  const { number, state, isolated, member, http, address } = props.node;
  const name = `Node ${member?.number ?? number}`;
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
        {props.node.name === name.toLowerCase() ? http : `${props.node.name} at ${address}`}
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
  const [revision, setRevision] = useState(0);
  const lab = useLoad("lab", () => askLab(base, ""), { intervalMs: 500, revision });
  const fault = useAction();
  const setup = useAction();
  const processes: Process[] =
    lab.data?.map((node) => ({
      ...node,
      member: members.find(({ addresses }) => addresses.http === node.http),
    })) ?? [];
  const nodes = processes.flatMap(({ member }) => member ?? []);
  const running = processes.flatMap(({ member, state }) =>
    member && state === "running" ? [member] : [],
  );
  const shard =
    status.shards.find(({ keyspace }) => keyspace === LAB_KEYSPACES.raft) ?? status.shards[0];
  const replicas = useEach<Replica>(running, `/v1/cluster/shards/${shard?.id ?? 0}`, 400);
  const cutOff = processes
    .filter(({ isolated }) => isolated)
    .map(({ member, number }) => member?.number ?? number);
  const rest = nodes.map(({ number }) => number).filter((number) => !cutOff.includes(number));
  const act = (path: string) =>
    fault.run(async () => {
      await askLab(base, path, "POST");
      setRevision((old) => old + 1);
    });
  const create = async () => {
    await createKeyspaces(base, status, processes.length);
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
                ? `Partition: ${rest.join(", ")} | ${cutOff.join(", ")}`
                : "No partition"}
            </span>
            <Button kind="primary" disabled={cutOff.length === 0} onClick={() => act("/heal")}>
              Heal
            </Button>
          </>
        }
      >
        <Failure error={fault.error} />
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
          not the rest. Roles are those in{" "}
          <a href={href("raft", { shard: String(shard?.id ?? 0) })}>shard {shard?.id ?? 0}</a>.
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
          <Failure error={setup.error} />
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
