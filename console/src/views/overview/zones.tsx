// What the loss of each zone would do, and whether --span-zones is in force.

import type { Status } from "../../api/types";
import { capitalize } from "../../ui/format";
import { Badge, Card } from "../../ui/widgets";

const LOSSES = {
  nothing: { tone: "good", title: "safe" },
  stops_writes: { tone: "warn", title: "stops writes" },
  loses_writes: { tone: "bad", title: "loses writes" },
} as const;

export function Zones({ status }: { status: Status }) {
  const { zones = [], span_zones: rules = [] } = status;
  if (zones.length + rules.length === 0) return null;
  return (
    <Card title="Zones">
      <ul class="rows">
        {rules.map(({ keyspace, in_force, text }) => (
          <li key={`rule ${keyspace}`}>
            <Badge tone={in_force ? "good" : "bad"}>{in_force ? "in force" : "not in force"}</Badge>
            <span>{capitalize(text)}.</span>
          </li>
        ))}
        {zones.map(({ name, loss, text }) => (
          <li key={`zone ${name}`}>
            <Badge tone={LOSSES[loss].tone}>{LOSSES[loss].title}</Badge>
            <span>{capitalize(text)}.</span>
          </li>
        ))}
      </ul>
    </Card>
  );
}
