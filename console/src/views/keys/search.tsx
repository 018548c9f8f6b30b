// The list of keys: a tree of prefixes, or the matches of a pattern. The address holds the search.

import { useEffect, useMemo, useState } from "preact/hooks";
import { fromPercent, toPercent } from "../../api/bytes";
import { type Reply, type Target, tryCommands } from "../../api/commands";
import { useLoad } from "../../state/poll";
import { href, navigate, type Params } from "../../state/route";
import { encodingOf, keyName } from "../../state/terms";
import { count, duration, plural } from "../../ui/format";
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
import { type Entry, pathTo } from "./prefixes";
import { Scan } from "./scan";
import { parseSearch, permittedSearches, searchText, type Wanted } from "./search_text";
import { TYPES } from "./types";

const PAGE_SIZE = 25;
const LIVE_MS = 3000;
/** After so many keys, or so many slices of a scan, the user is asked whether to go on. */
const ROUND_KEYS = 5000;
const ROUND_SLICES = 25;

interface Row extends Entry {
  type?: Reply;
  ttl?: Reply;
}

async function loadPage(scan: Scan, target: Target, wantedPage: number) {
  const { entries, found, isDone } = scan;
  const pageCount = Math.max(1, Math.ceil(entries.length / PAGE_SIZE));
  const page = Math.min(wantedPage, pageCount - 1);
  const shown = entries.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE);
  const keys = shown.filter((entry) => entry.count === undefined);
  const replies = await tryCommands(
    target,
    keys.flatMap(({ name }) => [
      ["TYPE", fromPercent(name)],
      ["PTTL", fromPercent(name)],
    ]),
  );
  const rows = shown.map((entry): Row => {
    const at = 2 * keys.indexOf(entry);
    return { ...entry, type: replies[at], ttl: replies[at + 1] };
  });
  return { page, pageCount, rows: rows.filter(({ type }) => type !== "none"), found, isDone };
}

/** A user that is limited to some keys may scan only those. */
function Permitted({ keyspace, searches }: { keyspace: string; searches: Wanted[] }) {
  return (
    <nav class="buttons" aria-label="Your keys">
      <span class="muted">Your keys</span>
      {searches.map((wanted) => (
        <a key={searchText(wanted)} class="data" href={href("keys", { keyspace, ...wanted })}>
          {searchText(wanted)}
        </a>
      ))}
    </nav>
  );
}

function Path({ keyspace, prefix }: { keyspace: string; prefix: string }) {
  return (
    <nav class="path" aria-label="Prefix">
      <a href={href("keys", { keyspace })}>{keyspace}</a>
      {pathTo(prefix).map((step) => {
        const name = <Data key={step.prefix} of={fromPercent(step.segment)} limit={40} />;
        const link = href("keys", { keyspace, prefix: step.prefix });
        return step.prefix === prefix ? (
          name
        ) : (
          <a key={step.prefix} href={link}>
            {name}
          </a>
        );
      })}
    </nav>
  );
}

function Item(props: { row: Row; place: Params; isSelected: boolean; isDone: boolean }) {
  const { name, count: keyCount, type, ttl } = props.row;
  if (keyCount !== undefined) {
    return (
      <a class="prefix" href={href("keys", { keyspace: props.place.keyspace, prefix: name })}>
        <Data of={fromPercent(name)} />
        <span class="muted small">
          {props.isDone ? plural(keyCount, "key") : `${count(keyCount)}+ keys`}
        </span>
      </a>
    );
  }
  return (
    <a
      href={href("keys", { ...props.place, key: name })}
      aria-current={props.isSelected ? "true" : undefined}
    >
      <Data of={keyName(props.place.keyspace, fromPercent(name))} />
      {typeof ttl === "number" && ttl >= 0 && <span class="muted small">{duration(ttl)}</span>}
      {typeof type === "string" && <Badge>{type}</Badge>}
    </a>
  );
}

export function Search(props: {
  scope: Scope;
  patterns: string;
  selected?: string; // Percent-encoded.
  searches: number;
}) {
  const { scope, searches, selected } = props;
  const { place } = scope;
  const isRing = encodingOf(place.keyspace) === "ring";
  const permitted = permittedSearches(props.patterns);
  const { prefix, match } = (place.prefix ?? place.match) ? place : (permitted[0] ?? {});
  const searched = searchText({ prefix, match });
  const [type, setType] = useState("");
  const [serial, setSerial] = useState(0);
  const wanted = fromPercent(match ?? prefix ?? "");
  const query = { text: toPercent(wanted), isPattern: match !== undefined, type };
  const identity = JSON.stringify([query, serial, searches]);
  const [draft, setDraft] = useState<{ over: string; text: string }>();
  const text = draft?.over === query.text ? draft.text : searched;
  const beginning = { identity, page: 0, slices: 0, keysMax: ROUND_KEYS };
  const [moved, setPosition] = useState(beginning);
  const position = moved.identity === identity ? moved : beginning;
  const { page, slices, keysMax } = position;
  // biome-ignore lint/correctness/useExhaustiveDependencies: each identity is a new scan.
  const scan = useMemo(() => new Scan(query), [identity]);
  const isFiltered = query.text !== "" || type !== "";
  // A keyspace that is listed in one quick pass is listed again, so that new keys appear.
  const isLive = () => !isFiltered && slices === 0 && scan.found <= PAGE_SIZE;
  const loaded = useLoad(
    identity,
    async () => {
      if (isLive()) scan.rewind();
      if (slices < ROUND_SLICES) await scan.fill(scope.reads, keysMax);
      return loadPage(scan, scope.reads, page);
    },
    {
      intervalMs: isLive() ? LIVE_MS : 0,
      revision: [page, slices, keysMax, scope.revision, scope.reads.base, scope.reads.level].join(),
    },
  );
  const goesOn =
    loaded.data?.isDone === false &&
    loaded.data.found < keysMax &&
    loaded.error === undefined &&
    slices < ROUND_SLICES;
  // biome-ignore lint/correctness/useExhaustiveDependencies: once for each result.
  useEffect(() => {
    if (goesOn)
      setPosition((old) => ({
        ...(old.identity === identity ? old : beginning),
        slices: slices + 1,
      }));
  }, [loaded.data]);
  // A draft must not return with the Back button.
  useEffect(() => setDraft((old) => (old?.over === query.text ? old : undefined)), [query.text]);
  const search = () => {
    if (text === searched) setSerial(serial + 1);
    else navigate("keys", { keyspace: place.keyspace, ...parseSearch(text), key: selected });
  };
  const turn = (to: number) => () => setPosition({ ...position, page: to });
  const keepSearching = () =>
    setPosition({ ...position, slices: 0, keysMax: scan.found + ROUND_KEYS });
  return (
    <section class="card search" aria-label="Search">
      <Form class="toolbar" onSubmit={search}>
        <TextField
          label={isRing ? "First digits" : "Prefix or pattern"}
          value={text}
          placeholder={isRing ? "13" : "user: or user:*"}
          onInput={(typed) => setDraft({ over: query.text, text: typed })}
        />
        <Select
          label="Type"
          value={type}
          options={[["", "any"], ...TYPES[scope.keyspace.engine]]}
          onChange={setType}
        />
        <Button submits>Search</Button>
      </Form>
      {permitted.length > 1 && <Permitted keyspace={scope.keyspace.name} searches={permitted} />}
      {query.text !== "" && (
        <Path keyspace={scope.keyspace.name} prefix={query.isPattern ? "" : query.text} />
      )}
      <Await of={loaded}>
        {({ rows, found, isDone, pageCount, page: shown }) => (
          <>
            <ul class="keys">
              {rows.map((row) => (
                <li key={`${row.count === undefined} ${row.name}`}>
                  <Item
                    row={row}
                    place={place}
                    isSelected={row.name === selected}
                    isDone={isDone}
                  />
                </li>
              ))}
            </ul>
            {rows.length === 0 && isDone && (
              <Empty title={isFiltered ? "No key matches" : "No keys"}>
                {isFiltered && !isRing
                  ? "A pattern may have *, ? and [a-z]. \\* is a star, and \\xNN a byte."
                  : "Keys that clients write appear here."}
              </Empty>
            )}
            {goesOn && <Empty title="Searching…" />}
            {!isDone && !goesOn && (
              <Empty title="Only part of the keyspace has been searched">
                <Button onClick={keepSearching}>Keep searching</Button>
              </Empty>
            )}
            {pageCount > 1 && (
              <Pager
                text={`${count(found)}${isDone ? "" : "+"} keys, page ${shown + 1} of ${count(pageCount)}`}
                previous={shown > 0 ? turn(shown - 1) : undefined}
                next={shown + 1 < pageCount ? turn(shown + 1) : undefined}
              />
            )}
          </>
        )}
      </Await>
    </section>
  );
}
