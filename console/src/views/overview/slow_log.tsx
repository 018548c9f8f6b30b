// The slow logs of all nodes, newest first.

import { fromPercent, sizeOf } from "../../api/bytes";
import type { SlowLog as Log } from "../../api/types";
import type { Member } from "../../state/cluster";
import { useEach } from "../../state/poll";
import { duration, time } from "../../ui/format";
import { Card, Data, Empty, Table, usePages } from "../../ui/widgets";

export function SlowLog({ members, isAllowed }: { members: Member[]; isAllowed: boolean }) {
  const logs = useEach<Log>(isAllowed ? members : [], "/v1/cluster/slowlog", 5000);
  const entries = members
    .flatMap(({ number }) => logs[number]?.data?.entries.map((one) => ({ ...one, number })) ?? [])
    .sort((a, b) => b.unix_ms - a.unix_ms);
  const [shown, pager] = usePages(entries, 8);
  const thresholdUs = Object.values(logs).find((log) => log?.data)?.data?.threshold_us;
  const threshold = thresholdUs ? `Redis commands over ${duration(thresholdUs / 1000)}` : undefined;
  return (
    <Card title="Slow log" aside={threshold}>
      {!isAllowed && <Empty title="No permission">The slow log is for administrators.</Empty>}
      {isAllowed && entries.length === 0 && (
        <Empty title={thresholdUs === 0 ? "The slow log is turned off" : "No slow commands"} />
      )}
      {entries.length > 0 && (
        <Table label="Slow log" head={["Time", "Took", "Command", "Key", "Node", "Client"]}>
          {shown.map((entry) => {
            const key = fromPercent(entry.key);
            return (
              <tr key={`${entry.number} ${entry.id}`}>
                <td>{time(entry.unix_ms)}</td>
                <td>{duration(entry.took_us / 1000)}</td>
                <td class="mono">{entry.command.toUpperCase()}</td>
                <td>
                  {entry.key !== "" && <Data of={key} />}
                  {entry.key_size > sizeOf(key) && "…"}
                </td>
                <td>{entry.number}</td>
                <td class="mono">{entry.client}</td>
              </tr>
            );
          })}
        </Table>
      )}
      {pager}
    </Card>
  );
}
