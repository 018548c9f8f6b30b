// The topology of one keyspace: which node has which shard, and which shard has which keys.

import { href, navigate } from "../../state/route";
import { shardNoun } from "../../state/terms";
import { capitalize, count } from "../../ui/format";
import { Empty, Facts, Select } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { Matrix } from "./matrix";
import { Placement } from "./placement";

export function Topology({ session, status, base, members, params }: ViewProps) {
  const keyspace =
    status.keyspaces.find((one) => one.name === (params.keyspace ?? session.profile?.keyspace)) ??
    (params.keyspace === undefined ? status.keyspaces[0] : undefined);
  if (!keyspace && status.keyspaces.length > 0) {
    return (
      <Empty title="No such keyspace">
        The cluster has no keyspace {params.keyspace}.{" "}
        <a href={href("topology")}>Choose another.</a>
      </Empty>
    );
  }
  if (!keyspace) return <Empty title="No keyspaces">The cluster has not formed yet.</Empty>;
  const sizes = status.shards
    .filter((one) => one.keyspace === keyspace.name)
    .map(({ replicas }) => replicas.length);
  const factor = [...new Set([Math.min(...sizes), Math.max(...sizes)])].join(" to ");
  return (
    <>
      <div class="toolbar">
        <Select
          label="Keyspace"
          value={keyspace.name}
          options={status.keyspaces.map((one) => one.name)}
          onChange={(name) => navigate("topology", { keyspace: name })}
        />
        <Facts
          of={{
            Engine: keyspace.engine,
            [`${capitalize(shardNoun(keyspace.name))}s`]:
              count(keyspace.shards) +
              (keyspace.reshard
                ? ` → ${count(keyspace.reshard.shards)} (${keyspace.reshard.percent} %)`
                : ""),
            Replicas: keyspace.rf === "given" ? factor : keyspace.rf,
            Placement: keyspace.placement,
          }}
        />
      </div>
      <Matrix
        key={`matrix ${keyspace.name}`}
        keyspace={keyspace}
        status={status}
        members={members}
        base={base}
      />
      <Placement key={keyspace.name} keyspace={keyspace} status={status} base={base} />
    </>
  );
}
