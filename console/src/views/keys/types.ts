// How each collection type is read in pages, and changed.

import type { Bytes } from "../../api/bytes";
import {
  type Command,
  isError,
  type Reply,
  runCommand,
  type Target,
  tryCommands,
} from "../../api/commands";

export const PAGE_SIZE = 50;
const FIND_STEP = 500; // Rows that one command of a search looks at.
const FIND_MS = 3000;

export type Row = [Bytes, ...Bytes[]];

export interface Collection {
  columns: string[];
  lengthCommand: string;
  unit: [string, string];
  /** The first page has the cursor "0". */
  read(key: Bytes, cursor: string): Command;
  parse(reply: Reply[], cursor: string): { rows: Row[]; next?: string };
  /** The command that goes through the rows whose first column matches a pattern. */
  scanCommand?: string;
  /** What the user types to add an element. */
  inputs: string[];
  add(key: Bytes, values: Bytes[]): Command;
  /** `add` replaces a row that has the same first column. */
  addReplaces?: boolean;
  /** The command that sets the second column of a row. It may depend on a read from `target`. */
  update?(key: Bytes, row: Row, value: Bytes, target: Target): Command | Promise<Command>;
  remove(key: Bytes, row: Row): Command[];
  /** Reads the second column, which is compared before a row is changed. */
  check?(key: Bytes, row: Row): Command;
  /** The second column as it is shown and edited, if that differs from the reply. */
  show?(value: Bytes): Bytes;
}

function pairs(items: Reply[]): Row[] {
  return items.flatMap((item, i) => (i % 2 === 0 ? [[item, items[i + 1]] as Row] : []));
}

function scanned(reply: Reply[], rowsOf: (items: Reply[]) => Row[]) {
  const [cursor, items] = reply as [string, Reply[]];
  return { rows: rowsOf(items), next: cursor === "0" ? undefined : cursor };
}

/** `rows` were asked for with one more than a page, which tells whether there is a next. */
function ranged(rows: Row[], cursor: string) {
  const next = rows.length > PAGE_SIZE ? String(Number(cursor) + PAGE_SIZE) : undefined;
  return { rows: rows.slice(0, PAGE_SIZE), next };
}

/** Scans on from `cursor` until there is a page of matches, or for a few seconds. */
export async function findRows(
  target: Target,
  collection: Collection,
  key: Bytes,
  pattern: Bytes,
  cursor: string,
) {
  const rows: Row[] = [];
  let next: string | undefined = cursor;
  for (
    const until = Date.now() + FIND_MS;
    next && rows.length < PAGE_SIZE && Date.now() < until;
  ) {
    const words: Command = [
      collection.scanCommand ?? "",
      key,
      next,
      "MATCH",
      pattern,
      "COUNT",
      FIND_STEP,
    ];
    const page = scanned(await runCommand<Reply[]>(target, ...words), (items) =>
      collection.columns.length > 1 ? pairs(items) : items.map((member) => [member as Bytes]),
    );
    rows.push(...page.rows);
    next = page.next;
  }
  return { rows, next };
}

/** The shortest text of the same double. A reply has 17 digits, as in 3.2999999999999998. */
function shortestScore(score: Bytes): Bytes {
  return Number.isFinite(Number(score)) ? String(Number(score)) : score;
}

/** Reads the reply to HPTTL. Throws its error, unless the keyspace or user lacks it. */
export function hasFieldTtl(reply: Reply | undefined): boolean {
  const unsupported = /^(ERR (?!storage:)|NOPERM )/;
  if (isError(reply) && !unsupported.test(reply.error)) throw new Error(reply.error);
  return Array.isArray(reply) && Number(reply[0]) >= 0;
}

/** HSET removes a field's TTL. HSETEX can keep it, but not every keyspace or user may run that. */
async function setField(key: Bytes, [field]: Row, value: Bytes, target: Target): Promise<Command> {
  const [ttls] = await tryCommands(target, [["HPTTL", key, "FIELDS", 1, field]]);
  return hasFieldTtl(ttls)
    ? ["HSETEX", key, "KEEPTTL", "FIELDS", 1, field, value]
    : ["HSET", key, field, value];
}

export const COLLECTIONS: Record<string, Collection | undefined> = {
  list: {
    columns: ["Index", "Element"],
    lengthCommand: "LLEN",
    unit: ["element", "elements"],
    read: (key, cursor) => ["LRANGE", key, cursor, Number(cursor) + PAGE_SIZE],
    parse: (reply, cursor) =>
      ranged(
        reply.map((element, i) => [String(Number(cursor) + i), element as Bytes]),
        cursor,
      ),
    inputs: ["Element"],
    add: (key, values) => ["RPUSH", key, ...values],
    update: (key, [index], value) => ["LSET", key, index, value],
    remove: (key, [index]) => {
      // No command removes by index, and LREM alone would take the first equal element.
      const mark = `console-removed-${crypto.getRandomValues(new Uint32Array(4)).join("")}`;
      return [
        ["LSET", key, index, mark],
        ["LREM", key, 1, mark],
      ];
    },
    check: (key, [index]) => ["LINDEX", key, index],
  },
  hash: {
    columns: ["Field", "Value"],
    lengthCommand: "HLEN",
    unit: ["field", "fields"],
    read: (key, cursor) => ["HSCAN", key, cursor, "COUNT", PAGE_SIZE],
    parse: (reply) => scanned(reply, pairs),
    scanCommand: "HSCAN",
    inputs: ["Field", "Value"],
    add: (key, values) => ["HSET", key, ...values],
    addReplaces: true,
    update: setField,
    remove: (key, [field]) => [["HDEL", key, field]],
    check: (key, [field]) => ["HGET", key, field],
  },
  set: {
    columns: ["Member"],
    lengthCommand: "SCARD",
    unit: ["member", "members"],
    read: (key, cursor) => ["SSCAN", key, cursor, "COUNT", PAGE_SIZE],
    parse: (reply) => scanned(reply, (members) => members.map((member) => [member as Bytes])),
    scanCommand: "SSCAN",
    inputs: ["Member"],
    add: (key, values) => ["SADD", key, ...values],
    remove: (key, [member]) => [["SREM", key, member]],
  },
  zset: {
    columns: ["Member", "Score"],
    lengthCommand: "ZCARD",
    unit: ["member", "members"],
    read: (key, cursor) => ["ZRANGE", key, cursor, Number(cursor) + PAGE_SIZE, "WITHSCORES"],
    parse: (reply, cursor) => ranged(pairs(reply), cursor),
    scanCommand: "ZSCAN",
    inputs: ["Member", "Score"],
    add: (key, values) => ["ZADD", key, ...values.toReversed()],
    addReplaces: true,
    update: (key, [member], score) => ["ZADD", key, score, member],
    remove: (key, [member]) => [["ZREM", key, member]],
    check: (key, [member]) => ["ZSCORE", key, member],
    show: shortestScore,
  },
  stream: {
    columns: ["ID", "Fields"],
    lengthCommand: "XLEN",
    unit: ["entry", "entries"],
    read: (key, cursor) => ["XRANGE", key, cursor, "+", "COUNT", PAGE_SIZE + 1],
    parse: (reply) => {
      const entries = reply as [string, Bytes[]][];
      const rows = entries.slice(0, PAGE_SIZE).map(([id, fields]): Row => [id, ...fields]);
      return { rows, next: entries[PAGE_SIZE]?.[0] };
    },
    inputs: ["Field", "Value"],
    add: (key, values) => ["XADD", key, "*", ...values],
    remove: (key, [id]) => [["XDEL", key, id]],
  },
};

export const TYPES = {
  raft: ["string", "list", "hash", "set", "zset", "stream"],
  leaderless: ["string", "hash", "set"],
};
