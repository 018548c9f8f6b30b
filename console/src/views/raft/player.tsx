// The controls of a replay, and the sentence of its current step.

import { useEffect, useState } from "preact/hooks";
import { count, duration } from "../../ui/format";
import { Button, type Option, Select } from "../../ui/widgets";
import type { Step } from "./steps";

const SPEEDS: Option[] = [
  ["4000", "slow"],
  ["2000", "normal"],
  ["500", "fast"],
];

export function Player({
  steps,
  at,
  seek,
}: {
  steps: Step[];
  at: number;
  seek: (to: number) => void;
}) {
  const [wantsPlay, setWantsPlay] = useState(true);
  const [stepMs, setStepMs] = useState("2000");
  const last = steps.length - 1;
  const isPlaying = wantsPlay && at < last;
  useEffect(() => {
    if (!isPlaying) return undefined;
    const timer = setTimeout(() => seek(at + 1), Number(stepMs));
    return () => clearTimeout(timer);
  }, [isPlaying, at, stepMs, seek]);
  const pauseAt = (to: number) => {
    setWantsPlay(false);
    seek(to);
  };
  const incidentOf = (index: number) =>
    steps.findLastIndex((step, i) => i <= index && step.beginsIncident);
  const incident = incidentOf(at);
  const elapsed = `+${duration(((steps[at]?.atUs ?? 0) - (steps[incident]?.atUs ?? 0)) / 1000)}`;
  const toggle = () => {
    setWantsPlay(!isPlaying);
    // An incident that begins at the last step has nothing to play.
    if (at === last) seek(incidentOf(Math.max(last - 1, 0)));
  };
  return (
    <>
      <p class="sentence" role="status">
        {steps[at]?.text}
      </p>
      <div class="scrubber">
        <input
          type="range"
          aria-label="Time"
          aria-valuetext={`step ${at + 1}, ${elapsed}`}
          min={0}
          max={last}
          value={at}
          onInput={(event) => pauseAt(event.currentTarget.valueAsNumber)}
        />
        <span class="muted small">
          {elapsed} · step {count(at + 1)} of {count(steps.length)}
        </span>
      </div>
      <div class="aside controls">
        <Button disabled={at === 0} onClick={() => pauseAt(at - 1)}>
          Back
        </Button>
        <Button kind="primary" onClick={toggle}>
          {isPlaying ? "Pause" : "Play"}
        </Button>
        <Button disabled={at === last} onClick={() => pauseAt(at + 1)}>
          Step
        </Button>
        <Select label="Speed" value={stepMs} options={SPEEDS} onChange={setStepMs} />
        <Select
          label="From"
          value={String(incident)}
          options={steps.flatMap((step, i): Option[] =>
            step.beginsIncident
              ? [[String(i), i === 0 ? "The start of the record" : step.text]]
              : [],
          )}
          onChange={(to) => pauseAt(Number(to))}
        />
      </div>
    </>
  );
}
