// The controls and counters of the lab's workload.

import type { Engine } from "../../api/types";
import type { Member } from "../../state/cluster";
import { useStore } from "../../state/store";
import { nodeName, nodeTitle } from "../../state/terms";
import { count } from "../../ui/format";
import { Button, Card, Select, Stat } from "../../ui/widgets";
import { WRITE_LEVELS } from "./keyspaces";
import { startWorkload, stopWorkload, workload } from "./writer";

export function Workload({ nodes }: { nodes: Member[] }) {
  const totals = useStore(workload);
  const { isRunning, engine, level } = totals;
  const choose = (name: string) =>
    workload.update({ engine: name as Engine, level: WRITE_LEVELS[name as Engine][0] });
  return (
    <Card
      title="Workload"
      aside={
        <>
          <Select
            label="Engine"
            value={engine}
            options={Object.keys(WRITE_LEVELS)}
            disabled={isRunning}
            onChange={choose}
          />
          <Select
            label="Level"
            value={level}
            options={WRITE_LEVELS[engine]}
            disabled={isRunning}
            onChange={(chosen) => workload.update({ level: chosen })}
          />
          <Button
            kind={isRunning ? undefined : "primary"}
            disabled={!isRunning && nodes.length === 0}
            onClick={isRunning ? stopWorkload : () => startWorkload(nodes)}
          >
            {isRunning ? "Stop writing" : "Start writing"}
          </Button>
        </>
      }
    >
      <dl class="stats">
        <Stat label="Acknowledged" hint={`${count(totals.checked)} read back`}>
          {count(totals.acknowledged)}
        </Stat>
        <Stat label="Refused" hint="certainly not written">
          {count(totals.refused)}
        </Stat>
        <Stat label="Unknown" hint="no answer in time">
          {count(totals.unknown)}
        </Stat>
        <Stat
          label="Lost"
          tone={totals.lost > 0 ? "bad" : "good"}
          hint="acknowledged, then missing"
        >
          {count(totals.lost)}
        </Stat>
      </dl>
      <div class="timeline">
        {nodes.map(({ number }) => {
          const recent = totals.recent[number] ?? [];
          return (
            <div key={number}>
              <strong>{nodeTitle(number)}</strong>
              <div
                class="lane writes"
                role="img"
                aria-label={`Last write through ${nodeName(number)}: ${recent.at(-1)?.outcome ?? "none"}`}
              >
                {recent.map(({ id, outcome }) => (
                  <span key={id} class={outcome} />
                ))}
              </div>
            </div>
          );
        })}
      </div>
      <ul class="legend writes">
        {["acknowledged", "refused", "unknown"].map((outcome) => (
          <li key={outcome}>
            <span class={outcome} />
            {outcome}
          </li>
        ))}
      </ul>
    </Card>
  );
}
