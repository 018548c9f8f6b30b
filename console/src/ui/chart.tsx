// A live line chart with one series for each node.

import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { useStore } from "../state/store";
import { nodeTitle } from "../state/terms";
import { theme } from "../state/theme";
import { optional, size, time } from "./format";
import { Card } from "./widgets";

/** Each has a contrast of 3:1 to the cards of both themes. */
const COLORS = [
  "#4c74f0",
  "#12a087",
  "#cc7a0a",
  "#b35fd6",
  "#e0567a",
  "#2196c4",
  "#7d9420",
  "#8a8494",
];
const HEIGHT = 124;
const BYTE_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** power);
const SPAN_MIN_S = 60;

export function colorOf(index: number): string {
  return COLORS[index % COLORS.length] ?? "gray";
}

interface Props {
  title: string;
  nodes: number[];
  times: number[]; // In seconds.
  values: (number | null)[][]; // By node, then by time.
  revision: string; // Changes with the data.
  latest: string;
  format: (value: number) => string;
}

/** A value between two gaps has no line, and is drawn as a point. */
function lonePoints(plot: uPlot, series: number): number[] {
  const values = Array.from(plot.data[series] ?? []);
  const has = (i: number) => typeof values[i] === "number";
  return values.flatMap((_, i) => (has(i) && !has(i - 1) && !has(i + 1) ? i : []));
}

function optionsOf(box: HTMLElement, { nodes, format }: Props): uPlot.Options {
  const style = getComputedStyle(box);
  const axis: uPlot.Axis = {
    stroke: style.getPropertyValue("--muted"),
    font: `11px ${style.fontFamily}`,
    ticks: { show: false },
    grid: { stroke: style.getPropertyValue("--line"), width: 1 },
  };
  return {
    width: box.clientWidth,
    height: HEIGHT,
    padding: [8, 4, 0, 0],
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: { range: (_, min, max) => [Math.min(min, max - SPAN_MIN_S), max] },
      y: { range: (_, __, max) => [0, max > 0 ? max * 1.15 : 1] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 90,
        grid: { show: false },
        values: (_, ticks) => ticks.map((s) => time(s * 1000)),
      },
      {
        ...axis,
        size: 62,
        space: 24,
        ...(format === size && { incrs: BYTE_STEPS }),
        values: (_, ticks) => ticks.map(format),
      },
    ],
    series: [
      { class: "time" },
      ...nodes.map(
        (node): uPlot.Series => ({
          label: nodeTitle(node),
          stroke: colorOf(node - 1),
          width: 1.5,
          points: { show: false, filter: lonePoints, size: 3, fill: colorOf(node - 1) },
          value: (_, value, __, index) => (index === null ? "" : optional(value, format)),
        }),
      ),
    ],
  };
}

export function Chart(props: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const { isDark } = useStore(theme);
  // biome-ignore lint/correctness/useExhaustiveDependencies: other props only change the data.
  useEffect(() => {
    const element = box.current;
    if (!element) return undefined;
    const made = new uPlot(optionsOf(element, props), [props.times, ...props.values], element);
    const observer = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    observer.observe(element);
    plot.current = made;
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [isDark, props.nodes.join()]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: the revision stands for the data.
  useEffect(() => plot.current?.setData([props.times, ...props.values]), [props.revision]);
  const { latest } = props;
  return (
    <Card title={props.title} aside={<strong>{latest}</strong>}>
      <div
        class="chart"
        ref={box}
        role="img"
        aria-label={`${props.title} by node; now ${latest}`}
      />
    </Card>
  );
}
