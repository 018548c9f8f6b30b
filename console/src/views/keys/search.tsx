// Finds keys with SCAN, a page at a time, and with a bounded amount of work for each page.

import { useEffect, useMemo, useState } from "preact/hooks";
import { type Bytes, toPercent } from "../../api/bytes";
import { isError, runCommand, type Target, tryCommands } from "../../api/commands";
import { useLoad } from "../../state/poll";
import { href } from "../../state/route";
import { count, duration } from "../../ui/format";
import {
  Await,
  Badge,
  Button,
  Data,
  Empty,
  Form,
  Pager,
  Select,
  TextField,
} from "../../ui/widgets";
import type { Scope } from "./context";
import { TYPES } from "./types";

const PAGE_SIZE = 25;
const STEP_MAX = 2000; // Keys that one SCAN looks at.
const SLICE_MS = 400; // What has been found is shown after each slice.
const SLICES = 25; // After so many, the user is asked whether to go on.

/** One pass over a keyspace. It keeps what it has found, so that pages can be turned back. */
class Scan {
  readonly keys: Bytes[] = [];
  isDone = false;
  private cursor = "0";
  private step = PAGE_SIZE * 2;
  private seen = new Set<string>();
  private queue: Promise<unknown> = Promise.resolve();

  constructor(private query: { text: string; type: string }) {}

  /** Goes on until it has `wanted` keys, all keys, or has used its time. */
  fill(target: Target, wanted: number): Promise<void> {
    const filled = this.queue.then(() => this.run(target, wanted));
    this.queue = filled.catch(() => {});
    return filled;
  }

  private add(key: Bytes): void {
    if (this.seen.has(toPercent(key))) return;
    this.seen.add(toPercent(key));
    this.keys.push(key);
  }

  private async run(target: Target, wanted: number): Promise<void> {
    const { text, type } = this.query;
    const isPattern = /[*?[]/.test(text);
    const pattern = isPattern ? text : `${text.replaceAll("\\", "\\\\")}*`;
    if (this.cursor === "0" && text !== "") {
      // The key of exactly that name comes first, without a scan.
      const [found] = await tryCommands(target, [["TYPE", text]]);
      if (!isError(found) && (type === "" ? found !== "none" : found === type)) this.add(text);
    }
    const until = Date.now() + SLICE_MS;
    while (!this.isDone && this.keys.length < wanted && Date.now() < until) {
      const filter = [
        ...(text === "" ? [] : ["MATCH", pattern]),
        ...(type === "" ? [] : ["TYPE", type]),
      ];
      const [cursor, keys] = await runCommand<[string, Bytes[]]>(
        target,
        "SCAN",
        this.cursor,
        ...filter,
        "COUNT",
        this.step,
      );
      for (const key of keys) this.add(key);
      this.cursor = cursor;
      this.isDone = cursor === "0";
      if (keys.length < PAGE_SIZE) this.step = Math.min(this.step * 4, STEP_MAX);
    }
  }
}

async function loadPage(scan: Scan, target: Target, page: number) {
  const end = (page + 1) * PAGE_SIZE;
  await scan.fill(target, end + 1);
  const keys = scan.keys.slice(end - PAGE_SIZE, end);
  const replies = await tryCommands(
    target,
    keys.flatMap((key) => [
      ["TYPE", key],
      ["PTTL", key],
    ]),
  );
  const rows = keys.map((key, i) => ({ key, type: replies[2 * i], ttl: replies[2 * i + 1] }));
  return {
    page,
    rows: rows.filter(({ type }) => type !== "none"),
    hasNext: scan.keys.length > end,
    found: scan.keys.length,
    isDone: scan.isDone,
  };
}

/** A user that is limited to some keys may scan only those: the first of its patterns. */
function firstPattern(patterns: string): string {
  return patterns.split(" ").includes("~*") ? "" : (patterns.match(/~(\S+)/)?.[1] ?? "");
}

export function Search(props: {
  scope: Scope;
  patterns: string;
  selected?: Bytes;
  searches: number;
}) {
  const { scope, searches } = props;
  const [text, setText] = useState(firstPattern(props.patterns));
  const [query, setQuery] = useState({ text, type: "", serial: 0 });
  const [position, setPosition] = useState({ identity: "", page: 0, attempts: 0 });
  const identity = `${query.serial} ${searches}`;
  const { page, attempts } = position.identity === identity ? position : { page: 0, attempts: 0 };
  // biome-ignore lint/correctness/useExhaustiveDependencies: each identity is a new scan.
  const scan = useMemo(() => new Scan(query), [identity]);
  const loaded = useLoad(identity, () => loadPage(scan, scope.reads, page), {
    revision: `${page} ${attempts} ${scope.revision} ${scope.reads.base} ${scope.reads.level}`,
  });
  const search = (type: string) => setQuery({ text, type, serial: query.serial + 1 });
  const turn = (to: number) => () => setPosition({ identity, page: to, attempts: 0 });
  const isPartial = loaded.data !== undefined && !loaded.data.isDone && !loaded.data.hasNext;
  const goesOn = isPartial && loaded.error === undefined && attempts < SLICES;
  // biome-ignore lint/correctness/useExhaustiveDependencies: once for each result.
  useEffect(() => {
    if (goesOn) setPosition({ identity, page, attempts: attempts + 1 });
  }, [loaded.data]);
  const selected = props.selected === undefined ? undefined : toPercent(props.selected);
  const isFiltered = query.text !== "" || query.type !== "";
  return (
    <section class="card search" aria-label="Search">
      <Form class="toolbar" onSubmit={() => search(query.type)}>
        <TextField label="Prefix or pattern" value={text} placeholder="user:*" onInput={setText} />
        <Select
          label="Type"
          value={query.type}
          options={[["", "any"], ...TYPES[scope.keyspace.engine]]}
          onChange={search}
        />
        <Button submits>Search</Button>
      </Form>
      <Await of={loaded}>
        {({ rows, hasNext, found, isDone, page: shown }) => (
          <>
            <ul class="keys">
              {rows.map(({ key, type, ttl }) => (
                <li key={toPercent(key)}>
                  <a
                    href={href("keys", { keyspace: scope.keyspace.name, key: toPercent(key) })}
                    aria-current={toPercent(key) === selected ? "true" : undefined}
                  >
                    <Data of={key} />
                    {typeof ttl === "number" && ttl >= 0 && (
                      <span class="muted small">{duration(ttl)}</span>
                    )}
                    {typeof type === "string" && <Badge>{type}</Badge>}
                  </a>
                </li>
              ))}
            </ul>
            {rows.length === 0 && isDone && (
              <Empty title={isFiltered ? "No key matches" : "No keys"}>
                {isFiltered
                  ? "A pattern may have *, ? and [a-z]."
                  : "Keys that clients write appear here."}
              </Empty>
            )}
            {goesOn && <Empty title="Searching…" />}
            {isPartial && !goesOn && (
              <Empty title="Only part of the keyspace has been searched">
                <Button onClick={turn(shown)}>Keep searching</Button>
              </Empty>
            )}
            {(shown > 0 || hasNext) && (
              <Pager
                text={`Page ${shown + 1}${isDone ? ` of ${count(Math.ceil(found / PAGE_SIZE))}` : ""}`}
                previous={shown > 0 ? turn(shown - 1) : undefined}
                next={hasNext ? turn(shown + 1) : undefined}
              />
            )}
          </>
        )}
      </Await>
    </section>
  );
}
