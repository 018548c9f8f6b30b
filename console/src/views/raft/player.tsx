// The controls of a replay, and the sentence of its current step.

import type { ComponentChildren } from "preact";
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
  isEpisode,
  children,
}: {
  steps: Step[];
  at: number;
  seek: (to: number) => void;
  /** The steps are one whole, whatever incidents they have. */
  isEpisode: boolean;
  /** Further controls. */
  children?: ComponentChildren;
}) {
  const [first, setFirst] = useState(at);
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
  const elapsed = `+${duration(((steps[at]?.atUs ?? 0) - (steps[first]?.atUs ?? 0)) / 1000)}`;
  const toggle = () => {
    setWantsPlay(!isPlaying);
    if (at < last) return;
    // An incident that begins at the last step has nothing to play.
    const start =
      first < last || isEpisode
        ? first
        : steps.findLastIndex((step, i) => i < Math.max(last, 1) && step.beginsIncident);
    setFirst(start);
    seek(start);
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
          aria-valuetext={`step ${at - first + 1}, ${elapsed}`}
          min={first}
          max={last}
          value={at}
          onInput={(event) => pauseAt(event.currentTarget.valueAsNumber)}
        />
        <span class="muted small">
          {elapsed} · step {count(at - first + 1)} of {count(steps.length - first)}
        </span>
      </div>
      <div class="aside controls">
        <Button disabled={at === first} onClick={() => pauseAt(at - 1)}>
          Back
        </Button>
        <Button kind="primary" onClick={toggle}>
          {isPlaying ? "Pause" : "Play"}
        </Button>
        <Button disabled={at === last} onClick={() => pauseAt(at + 1)}>
          Step
        </Button>
        <Select label="Speed" value={stepMs} options={SPEEDS} onChange={setStepMs} />
        {children}
        {!isEpisode && (
          <Select
            label="From"
            value={String(first)}
            options={steps.flatMap((step, i): Option[] =>
              step.beginsIncident
                ? [[String(i), i === 0 ? "The start of the record" : step.text]]
                : [],
            )}
            onChange={(to) => {
              setFirst(Number(to));
              pauseAt(Number(to));
            }}
          />
        )}
      </div>
    </>
  );
}
