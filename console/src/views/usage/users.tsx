// The connections and the load of each user, over all nodes.

import type { TopUsers } from "../../api/types";
import { fresh, useEach } from "../../state/poll";
import { count, size } from "../../ui/format";
import { Card, Empty, Table, usePages } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { mergeUsers } from "./user_load";

const HEAD = ["User", "Connections", "Requests", "In", "Out", "Time", "Delays", "Refused"];

export function Users({ members }: ViewProps) {
  const nodes = useEach<TopUsers>(members, "/v1/cluster/top-users", 1500);
  const rows = members.flatMap(({ number }) => fresh(nodes[number])?.users ?? []);
  const [shown, pager] = usePages(mergeUsers(rows), 10);
  return (
    <Card title="Users" aside="All but connections are per second">
      {shown.length === 0 ? (
        <Empty title="None" />
      ) : (
        <Table label="Users" head={HEAD}>
          {shown.map((row) => (
            <tr key={row.user}>
              <td>{row.user}</td>
              <td>{count(row.connections)}</td>
              <td>{count(row.requests_per_second)}</td>
              <td>{size(row.input_bytes_per_second)}</td>
              <td>{size(row.output_bytes_per_second)}</td>
              <td>{count(Math.round(row.time_us_per_second / 1000))} ms</td>
              <td>{count(row.delays_per_second)}</td>
              <td>{count(row.refusals_per_second)}</td>
            </tr>
          ))}
        </Table>
      )}
      {pager}
    </Card>
  );
}
