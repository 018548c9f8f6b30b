// The quota and eviction policy of each Raft keyspace.

import { useState } from "preact/hooks";
import type { Keyspace } from "../../api/types";
import { count, NONE, optional, size } from "../../ui/format";
import { Badge, Button, Card, Table, usePages } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { Settings } from "./settings";

export function Eviction({ session, status, base }: ViewProps) {
  const [edited, setEdited] = useState<Keyspace>();
  const keyspaces = status.keyspaces.filter((each) => each.engine === "raft" && !each.provisional);
  const [shown, pager] = usePages(keyspaces, 10);
  const head = ["Keyspace", "Quota", "Policy", "Live data", "Evicted keys"];
  return (
    <Card title="Quotas and eviction" aside="Of Raft keyspaces">
      <Table label="Quotas and eviction" head={session.admin ? [...head, "Actions"] : head}>
        {shown.map((keyspace) => {
          const { name, eviction } = keyspace;
          const statistics = eviction ? status.keyspace_eviction?.[name] : undefined;
          return (
            <tr key={name}>
              <td>{name}</td>
              <td>
                {optional(keyspace.quota, size)}
                {keyspace.full && !eviction && (
                  <>
                    {" "}
                    <Badge tone="bad">Full</Badge>
                  </>
                )}
              </td>
              <td>
                {eviction ?? NONE}{" "}
                {statistics?.out_of_memory && <Badge tone="bad">Nothing to evict</Badge>}
              </td>
              <td>{optional(statistics?.live_bytes, size)}</td>
              <td>{optional(statistics?.evicted_keys, count)}</td>
              {session.admin && (
                <td class="actions">
                  <Button label={`Edit ${name}`} onClick={() => setEdited(keyspace)}>
                    Edit
                  </Button>
                </td>
              )}
            </tr>
          );
        })}
      </Table>
      {pager}
      {edited && <Settings base={base} keyspace={edited} onClose={() => setEdited(undefined)} />}
    </Card>
  );
}
