// The overview: the verdict, charts, nodes, and what needs attention.

import { request } from "../../api/http";
import { type Metrics, parseMetrics } from "../../api/metrics";
import { type Member, pace } from "../../state/cluster";
import { healthOf } from "../../state/health";
import { useHistories } from "../../state/history";
import { type ByNode, fresh, useLoadEach } from "../../state/poll";
import { nodeNoun, nodeTitle, shardNoun } from "../../state/terms";
import { colorOf } from "../../ui/chart";
import { capitalize, count, duration, NONE, optional, plural, size } from "../../ui/format";
import { Badge, Card, Stat, Table, usePages } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { Activity } from "./activity";
import { Charts } from "./charts";
import { Findings } from "./findings";
import { SlowLog } from "./slow_log";
import { Zones } from "./zones";

const INTERVAL_MS = 2000;

async function loadMetrics({ base }: Member): Promise<Metrics> {
  return parseMetrics((await request(base, "/metrics")).text);
}

// Rounded down, so that 100 % means all.
function percent(ratio: number): string {
  return `${Math.floor(ratio * 100)} %`;
}

function NodeRow({
  member,
  readings,
  address,
  showsRaft,
}: {
  member: Member;
  readings: ByNode<Metrics>;
  address?: string;
  showsRaft: boolean;
}) {
  const own = readings[member.number];
  const metric = (name: string) => fresh(own)?.values.get(name);
  const lags = Object.values(readings).map((one) => fresh(one)?.lag.get(member.number) ?? 0);
  const isDown = member.state === "unreachable";
  return (
    <tr>
      <th scope="row">
        <span class="dot" style={{ background: colorOf(member.number - 1) }} />
        {nodeTitle(member.number)}
        {member.zone && <span class="muted"> in {member.zone}</span>}
      </th>
      <td>
        <Badge tone={isDown ? "bad" : member.state === "up" ? "good" : "warn"}>
          {member.state}
        </Badge>{" "}
        {!isDown && own?.error !== undefined && (
          <Badge tone="warn">no answer to this browser</Badge>
        )}
      </td>
      <td class="mono">{address ?? member.addresses.http ?? NONE}</td>
      {address && <td>#{member.number}</td>}
      {showsRaft && (
        <>
          <td>{count(member.leads.length)}</td>
          <td>{count(Math.max(0, ...lags))}</td>
          <td>{optional(metric("quorate_keys"), count)}</td>
        </>
      )}
      <td>{optional(metric("process_resident_memory_bytes"), size)}</td>
      <td>{optional(metric("quorate_data_in_memory_ratio"), percent)}</td>
      <td>{optional(metric("quorate_disk_free_bytes"), size)}</td>
      <td>{optional(metric("quorate_uptime_seconds"), (seconds) => duration(seconds * 1000))}</td>
    </tr>
  );
}

export function Overview(props: ViewProps) {
  const { status, members, session } = props;
  const health = healthOf(status);
  const own = session.profile?.keyspace;
  const showsRaft = !status.keyspaces.some(({ name, engine }) => name === own && engine !== "raft");
  const readings = useLoadEach(members, "metrics", loadMetrics, pace(INTERVAL_MS));
  const histories = useHistories(members, INTERVAL_MS);
  const [shown, pager] = usePages(members, 10);
  const nodes = members.map((member) => member.number);
  return (
    <>
      <section class={`card verdict ${health.tone}`}>
        <div>
          <h2>{health.title}</h2>
          <p>{health.summary}</p>
        </div>
        <dl class="stats">
          <Stat label={`${capitalize(nodeNoun())}s up`} hint={`version ${status.version}`}>
            {health.up} of {members.length}
          </Stat>
          <Stat
            label="May still fail"
            hint={own ? "without failing requests" : "without losing a quorum"}
          >
            {health.mayFail < 0 ? NONE : plural(health.mayFail, nodeNoun())}
          </Stat>
          <Stat
            label={`${capitalize(shardNoun(own))}s`}
            hint={own ? `in keyspace ${own}` : `in ${plural(status.keyspaces.length, "keyspace")}`}
          >
            {count((status.profile ?? status).shards.length)}
          </Stat>
        </dl>
      </section>
      <Charts nodes={nodes} histories={histories} />
      <Card title="Nodes">
        <Table
          label="Nodes"
          head={[
            "Node",
            "State",
            "Address",
            ...(status.profile ? ["Member"] : []),
            ...(showsRaft ? ["Leads", "Lag", "Raft keys"] : []),
            "Memory",
            "Data in memory",
            "Disk free",
            "Uptime",
          ]}
        >
          {shown.map((member) => (
            <NodeRow
              key={member.number}
              member={member}
              readings={readings}
              showsRaft={showsRaft}
              address={
                status.profile?.nodes.find(({ number }) => number === member.number)?.address
              }
            />
          ))}
        </Table>
        {pager}
      </Card>
      <Zones status={status} members={members} />
      <div class="grid halves">
        <Findings members={members} self={status.self} intervalMs={pace(10000)} />
        <Activity status={status} base={props.base} histories={histories} />
      </div>
      <SlowLog members={members} isAllowed={session.admin} />
    </>
  );
}
