// Keys as a tree of prefixes. Names are percent-encoded here, so any bytes can be cut and compared.

import { type Bytes, display, fromPercent } from "../../api/bytes";

/** Up to and including a colon or a slash. */
const SEGMENT = /.*?(?::|%2f)/g;
const FIRST_SEGMENT = new RegExp(`^${SEGMENT.source}`);
const order = new Intl.Collator("en", { numeric: true });

/** A key, or with `count` a prefix that so many keys have. */
export interface Entry {
  name: string;
  count?: number;
}

function sorted(entries: Entry[], nameOf = (key: Bytes) => key): Entry[] {
  return entries
    .map((entry) => ({ entry, text: display(nameOf(fromPercent(entry.name))) }))
    .sort((a, b) => order.compare(a.text, b.text))
    .map(({ entry }) => entry);
}

export function flatEntries(keys: Iterable<string>, nameOf?: (key: Bytes) => Bytes): Entry[] {
  return sorted(
    Array.from(keys, (name) => ({ name })),
    nameOf,
  );
}

/** The next level below `prefix`: prefixes, then keys. If `keys` are all, a lone key is shown. */
export function entriesBelow(prefix: string, keys: Iterable<string>, areAll: boolean): Entry[] {
  const groups = new Map<string, string[]>();
  const leaves: string[] = [];
  for (const key of keys) {
    const segment = key.slice(prefix.length).match(FIRST_SEGMENT)?.[0];
    if (segment === undefined) leaves.push(key);
    else if (groups.has(segment)) groups.get(segment)?.push(key);
    else groups.set(segment, [key]);
  }
  const prefixes: Entry[] = [];
  for (const [segment, members] of groups) {
    if (areAll && members.length === 1) leaves.push(...members);
    else prefixes.push({ name: prefix + segment, count: members.length });
  }
  return [...sorted(prefixes), ...flatEntries(leaves)];
}

/** The way from the root to `prefix`: each step's own segment, and the prefix that it ends. */
export function pathTo(prefix: string): { segment: string; prefix: string }[] {
  const segments = [...(prefix.match(SEGMENT) ?? []), prefix.replace(SEGMENT, "")];
  return segments
    .filter((segment) => segment !== "")
    .map((segment, i) => ({ segment, prefix: segments.slice(0, i + 1).join("") }));
}

/** The glob pattern of the keys that begin with `prefix`. */
export function patternOf(prefix: string): string {
  return `${prefix.replace(/%(?:2a|3f|5b|5c)/g, "%5c$&")}%2a`;
}
