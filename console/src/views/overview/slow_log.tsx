// The slow logs of all nodes, and the scripts that are running.

import { fromPercent, sizeOf } from "../../api/bytes";
import type { SlowLog as Log } from "../../api/types";
import type { Member } from "../../state/cluster";
import { fresh, useEach } from "../../state/poll";
import { keyName, nodeLabel, nodeName } from "../../state/terms";
import { duration, NONE, time } from "../../ui/format";
import { Card, Data, Empty, Notice, Table, usePages } from "../../ui/widgets";

const HEAD = [
  "Time",
  "Took",
  "Executed",
  "Waited for",
  "Command",
  "Keys",
  "Keyspace",
  "Node",
  "Client",
];

type Entry = Log["entries"][number];

function waitsOf(entry: Entry): string {
  const waits = Object.entries({
    disk: entry.disk_ms,
    lock: entry.lock_ms,
    leader: entry.leader_ms,
  });
  return waits.flatMap(([cause, ms]) => (ms ? `${cause} ${duration(ms)}` : [])).join(", ") || NONE;
}

/** Commands that were slow to execute come first, and within each kind the newest. */
function compare(a: Entry, b: Entry, thresholdUs: number): number {
  const isCause = (entry: Entry) => entry.execution_ms >= Math.max(2, thresholdUs / 1000);
  return Number(isCause(b)) - Number(isCause(a)) || b.unix_ms - a.unix_ms;
}

export function SlowLog({ members, isAllowed }: { members: Member[]; isAllowed: boolean }) {
  const logs = useEach<Log>(isAllowed ? members : [], "/v1/cluster/slowlog", 5000);
  const thresholdUs = Object.values(logs).find((log) => log?.data)?.data?.threshold_us;
  const entries = members
    .flatMap(({ number }) => logs[number]?.data?.entries.map((one) => ({ ...one, number })) ?? [])
    .sort((a, b) => compare(a, b, thresholdUs ?? 0));
  const [shown, pager] = usePages(entries, 8);
  const threshold = thresholdUs ? `Requests over ${duration(thresholdUs / 1000)}` : undefined;
  return (
    <Card title="Slow log" aside={threshold}>
      {!isAllowed && <Empty title="No permission">The slow log is for administrators.</Empty>}
      {members.flatMap(({ number }) =>
        fresh(logs[number])
          ?.running?.slice(0, 4)
          .map((run) => (
            <Notice key={`${number} ${run.script} ${run.key}`} tone="warn">
              The script <Data of={fromPercent(run.script)} /> has been running in {run.keyspace} on{" "}
              {nodeName(number)} for {duration(run.execution_ms)}.
            </Notice>
          )),
      )}
      {isAllowed && entries.length === 0 && (
        <Empty title={thresholdUs === 0 ? "The slow log is turned off" : "No slow commands"} />
      )}
      {entries.length > 0 && (
        <Table label="Slow log" head={HEAD}>
          {shown.map((entry) => (
            <tr key={`${entry.number} ${entry.id}`}>
              <td>{time(entry.unix_ms)}</td>
              <td>{duration(entry.took_us / 1000)}</td>
              <td>{duration(entry.execution_ms)}</td>
              <td>{waitsOf(entry)}</td>
              <td>
                <span class="mono">{entry.command.toUpperCase()} </span>
                {entry.argument && <Data of={fromPercent(entry.argument)} />}
              </td>
              <td>
                {[...new Set(entry.keys)].map((key) => (
                  <div key={key}>
                    <Data of={keyName(entry.keyspace, fromPercent(key))} />
                    {key === entry.key && entry.key_size > sizeOf(fromPercent(key)) && "…"}
                  </div>
                ))}
              </td>
              <td>{entry.keyspace}</td>
              <td>{nodeLabel(entry.number)}</td>
              <td class="mono">
                {entry.user} {entry.client}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {pager}
    </Card>
  );
}
