// A node's election timer, from the changes that the node has recorded.

import { useEffect, useState } from "preact/hooks";
import type { ElectionTimer } from "../../api/types";
import { INTERVAL_MS, type Recorded } from "./recording";
import { timerAt } from "./steps";

const FRAME_MS = 50;
const MOTION = "(prefers-reduced-motion: no-preference)";

function textOf({ state, left_ms, timeout_ms }: ElectionTimer): string {
  const texts: Record<ElectionTimer["state"], string> = {
    running: `${Math.round(left_ms)} of ${timeout_ms} ms`,
    held: "timer held at 0",
    quiet: "timer stopped",
    off: "no timer",
  };
  return texts[state];
}

export function Timer({ of }: { of?: ElectionTimer }) {
  if (!of) return null;
  const fraction = of.state === "running" ? Math.min(of.left_ms / of.timeout_ms, 1) : 0;
  return (
    <small class={`timer ${of.state}`} title="Election timer">
      <span style={{ width: `${100 * fraction}%` }} />
      {textOf(of)}
    </small>
  );
}

/** Plays the record one poll late, so that it shows every restart by a heartbeat. */
export function LiveTimer({ of }: { of?: Recorded }) {
  const [, redraw] = useState(0);
  const isAnimated = matchMedia(MOTION).matches;
  const lagMs = of && isAnimated ? Math.max(0, of.fetchedAt + INTERVAL_MS - performance.now()) : 0;
  const timer = of?.recording ? timerAt(of.timers, of.now_us - 1000 * lagMs) : undefined;
  const isChanging =
    lagMs > 0 && (timer?.state === "running" || timer?.at_us !== of?.timers.at(-1)?.at_us);
  useEffect(() => {
    if (!isChanging) return undefined;
    const frames = setInterval(() => redraw((frame) => frame + 1), FRAME_MS);
    return () => clearInterval(frames);
  }, [isChanging]);
  return <Timer of={timer} />;
}
