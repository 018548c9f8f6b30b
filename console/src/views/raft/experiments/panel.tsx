// The buttons that start the experiments, and the conclusion of one that has ended.

import type { Replica } from "../../../api/types";
import { runningExperiment } from "../../../state/lab";
import { type ByNode, fresh } from "../../../state/poll";
import { useStore } from "../../../state/store";
import { Button, Notice } from "../../../ui/widgets";
import { EXPERIMENTS } from "./experiments";
import { type Episode, EXPERIMENT_KEY, type Experiment, Runner, type Setting } from "./runner";

/** Why no experiment can start. The user's own faults would change its outcome. */
function obstacleOf({ holders, lab }: Setting, replicas: ByNode<Replica>): string | undefined {
  if (holders.length < 3) return "The experiments need a group of at least three nodes.";
  if (holders.some(({ number }) => lab.processOf(number)?.state !== "running"))
    return "To run an experiment, first start or resume every node.";
  if (lab.loaded.data?.lease) return "Another page is running an experiment.";
  if (lab.canHeal) return "To run an experiment, first press Heal.";
  if (!holders.every(({ number }) => fresh(replicas[number])?.raft?.voter))
    return "The experiments wait until every node answers as a voter.";
  return undefined;
}

export function Experiments(props: {
  setting: Setting;
  replicas: ByNode<Replica>;
  mayWrite: boolean;
  onEnd: (episode?: Episode) => void;
}) {
  const { title: current, cancel } = useStore(runningExperiment);
  const obstacle = current ? `Running: ${current}…` : obstacleOf(props.setting, props.replicas);
  const mayWrite = props.mayWrite && props.setting.shard.keyspace !== null;
  const start = async (experiment: Experiment) => {
    const runner = new Runner(props.setting);
    runningExperiment.update({ title: experiment.title, cancel: () => runner.cancel() });
    try {
      props.onEnd(await runner.run(experiment));
    } finally {
      runningExperiment.update({ title: undefined, cancel: undefined });
    }
  };
  return (
    <>
      <div class="buttons">
        {EXPERIMENTS.map((experiment) => (
          <Button
            key={experiment.title}
            disabled={obstacle !== undefined || (experiment.writes && !mayWrite)}
            onClick={() => start(experiment)}
          >
            {experiment.title}
          </Button>
        ))}
        {cancel && <Button onClick={cancel}>Cancel</Button>}
      </div>
      <p class="muted small" role="status">
        {obstacle ??
          `Each experiment cuts real links for a few seconds, and ends in a replay. ${
            mayWrite
              ? `Three write to a list ${EXPERIMENT_KEY}, and delete it.`
              : "Three need a keyspace that you may write to."
          }`}
      </p>
    </>
  );
}

export function Conclusion({ of }: { of: Episode }) {
  return (
    <div class="conclusion">
      <Notice tone={of.isAsExpected && !of.leftover ? "accent" : "warn"}>
        <strong>{of.isAsExpected ? "What to notice." : "The nodes did something else."}</strong>{" "}
        {of.notice}
        {of.leftover && (
          <>
            {" "}
            <strong>The cluster may not be restored.</strong> {of.leftover}
          </>
        )}
      </Notice>
    </div>
  );
}
