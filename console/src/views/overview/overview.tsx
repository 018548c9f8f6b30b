// The overview: the verdict, charts, nodes, and what needs attention.

import { type Member, pace } from "../../state/cluster";
import { healthOf } from "../../state/health";
import { type ByNode, fresh } from "../../state/poll";
import { Chart, colorOf } from "../../ui/chart";
import {
  capitalize,
  compact,
  count,
  duration,
  NONE,
  optional,
  plural,
  size,
} from "../../ui/format";
import { Badge, Card, Stat, Table, usePages } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { Activity } from "./activity";
import { Findings } from "./findings";
import { type Reading, useSamples } from "./samples";
import { SlowLog } from "./slow_log";

type Measure = Exclude<keyof Reading, "metrics">;

const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);
const max = (values: number[]) => Math.max(...values);

const CHARTS: { title: string; measure: Measure; format: typeof size; total: typeof sum }[] = [
  { title: "Requests per second", measure: "rate", format: compact, total: sum },
  { title: "Latency, p99", measure: "latencyMs", format: duration, total: max },
  { title: "Disk sync, p99", measure: "syncMs", format: duration, total: max },
  { title: "Disk use", measure: "diskBytes", format: size, total: sum },
];

function NodeRow({ member, readings }: { member: Member; readings: ByNode<Reading> }) {
  const own = readings[member.number];
  const metric = (name: string) => fresh(own)?.metrics.values.get(name);
  const lags = Object.values(readings).map(
    (one) => fresh(one)?.metrics.lag.get(member.number) ?? 0,
  );
  const isDown = member.state === "unreachable";
  return (
    <tr>
      <th scope="row">
        <span class="dot" style={{ background: colorOf(member.number - 1) }} />
        Node {member.number}
      </th>
      <td>
        <Badge tone={isDown ? "bad" : member.state === "up" ? "good" : "warn"}>
          {member.state}
        </Badge>{" "}
        {!isDown && own?.error !== undefined && (
          <Badge tone="warn">no answer to this browser</Badge>
        )}
      </td>
      <td class="mono">{member.addresses.http ?? NONE}</td>
      <td>{count(member.leads.length)}</td>
      <td>{count(Math.max(0, ...lags))}</td>
      <td>{optional(metric("quorate_keys"), count)}</td>
      <td>{optional(metric("process_resident_memory_bytes"), size)}</td>
      <td>{optional(metric("quorate_disk_free_bytes"), size)}</td>
      <td>{optional(metric("quorate_uptime_seconds"), (seconds) => duration(seconds * 1000))}</td>
    </tr>
  );
}

export function Overview(props: ViewProps) {
  const { status, members, session } = props;
  const health = healthOf(status);
  const { samples, readings } = useSamples(members);
  const [shown, pager] = usePages(members, 10);
  const nodes = members.map((member) => member.number);
  return (
    <>
      <section class={`card verdict ${health.tone}`}>
        <div>
          <h2>{health.title}</h2>
          <p>{capitalize(status.verdict)}.</p>
        </div>
        <dl class="stats">
          <Stat label="Nodes up" hint={`version ${status.version}`}>
            {health.up} of {members.length}
          </Stat>
          <Stat label="May still fail" hint="without losing a quorum">
            {health.mayFail < 0 ? NONE : plural(health.mayFail, "node")}
          </Stat>
          <Stat label="Shards" hint={`in ${plural(status.keyspaces.length, "keyspace")}`}>
            {count(status.shards.length)}
          </Stat>
        </dl>
      </section>
      <div class="grid charts">
        {CHARTS.map(({ title, measure, format, total }) => {
          const now = nodes.flatMap((node) => fresh(readings[node])?.[measure] ?? []);
          return (
            <Chart
              key={title}
              title={title}
              nodes={nodes}
              times={samples.map((sample) => sample.at / 1000)}
              values={nodes.map((node) => samples.map((s) => s.nodes[node]?.[measure] ?? null))}
              latest={now.length > 0 ? total(now) : null}
              format={format}
            />
          );
        })}
      </div>
      <Card title="Nodes">
        <Table
          label="Nodes"
          head={[
            "Node",
            "State",
            "Address",
            "Leads",
            "Lag",
            "Raft keys",
            "Memory",
            "Disk free",
            "Uptime",
          ]}
        >
          {shown.map((member) => (
            <NodeRow key={member.number} member={member} readings={readings} />
          ))}
        </Table>
        {pager}
      </Card>
      <div class="grid halves">
        <Findings members={members} self={status.self} intervalMs={pace(10000)} />
        <Activity status={status} base={props.base} />
      </div>
      <SlowLog members={members} isAllowed={session.admin} />
    </>
  );
}
