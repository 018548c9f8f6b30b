// What the loss of each zone would do, and whether --span-zones is in force.

import type { Status, Zone } from "../../api/types";
import type { Member } from "../../state/cluster";
import { lookout, mayBeRunning } from "../../state/lookout";
import { useStore } from "../../state/store";
import { nodeName } from "../../state/terms";
import { capitalize } from "../../ui/format";
import { Badge, Card } from "../../ui/widgets";

const LOSSES = {
  nothing: { tone: "good", title: "safe" },
  stops_writes: { tone: "warn", title: "stops writes" },
  loses_writes: { tone: "bad", title: "loses writes" },
} as const;

/** A node advises to recover without a zone that it misses. That is wrong if the zone runs. */
function textOf({ name, text }: Zone, members: Member[], self: number): string {
  const own = members.filter(({ zone }) => zone === name);
  return own.every(({ state }) => state === "unreachable") && mayBeRunning(own).length > 0
    ? `${nodeName(self)} reaches no node of zone ${name}, but that zone may be running`
    : text;
}

export function Zones({ status, members }: { status: Status; members: Member[] }) {
  useStore(lookout);
  const { zones, span_zones: rules } = status;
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
        {zones.map((zone) => (
          <li key={`zone ${zone.name}`}>
            <Badge tone={LOSSES[zone.loss].tone}>{LOSSES[zone.loss].title}</Badge>
            <span>{capitalize(textOf(zone, members, status.self))}.</span>
          </li>
        ))}
      </ul>
    </Card>
  );
}
