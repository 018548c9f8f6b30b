// Numbers, sizes and times as text.

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const clock = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });
const day = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" });

export const NONE = "–";

export function count(value: number): string {
  return whole.format(value);
}

export function compact(value: number): string {
  return short.format(value);
}

export function plural(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

function rounded(value: number): string {
  return value >= 100 ? count(value) : String(Number(value.toPrecision(value >= 1 ? 3 : 2)));
}

export function size(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  return `${rounded(bytes / 1024 ** power)} ${units[power]}`;
}

export function duration(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (ms < 1000) return `${rounded(ms)} ms`;
  if (seconds < 60) return `${Number((ms / 1000).toFixed(ms < 10000 ? 1 : 0))} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 86400)
    return `${Math.floor(seconds / 3600)} h ${Math.floor(seconds / 60) % 60} min`;
  return `${count(Math.floor(seconds / 86400))} d ${Math.floor(seconds / 3600) % 24} h`;
}

export function time(unixMs: number): string {
  return clock.format(unixMs);
}

/** The time, with the day unless that is today. */
export function moment(unixMs: number): string {
  const isToday = new Date(unixMs).toDateString() === new Date().toDateString();
  return isToday ? time(unixMs) : `${day.format(unixMs)}, ${time(unixMs)}`;
}

export function optional(value: number | null | undefined, format: (n: number) => string): string {
  return value === null || value === undefined ? NONE : format(value);
}

export function numbers(nodes: number[]): string {
  return nodes.toSorted((a, b) => a - b).join(", ");
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
