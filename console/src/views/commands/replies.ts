// Replies as redis-cli prints them, but without quotes: the style tells data from notes.

import { type Bytes, display } from "../../api/bytes";
import { count } from "../../ui/format";
import { indentJson } from "../../ui/json";

const LINES_MAX = 1000;
const CHARACTERS_MAX = 200_000;

/** An integer keeps its digits, since a JavaScript number has only 53 bits. */
export type ExactReply = Bytes | { integer: string } | null | { error: string } | ExactReply[];

export interface ReplyLine {
  numbering: string;
  text: string;
  kind: "data" | "note" | "error";
}

/** Of an answer of the commands route. A regular expression would overflow on a long string. */
export function parseReplies(json: string): ExactReply[] {
  let exact = "";
  for (let at = 0; at < json.length; ) {
    const found = json.indexOf('"', at);
    const opens = found < 0 ? json.length : found;
    let closes = opens + 1;
    while (closes < json.length && json[closes] !== '"') closes += json[closes] === "\\" ? 2 : 1;
    exact += json.slice(at, opens).replace(/-?\d+/g, '{"integer":"$&"}');
    at = closes + 1;
    exact += json.slice(opens, at);
  }
  return (JSON.parse(exact) as { results: ExactReply[] }).results;
}

/** `isReport`: its lines end in CRLF, as those of INFO do. */
function scalar(
  reply: Exclude<ExactReply, unknown[]>,
  isReport: boolean,
): [ReplyLine["kind"], string] {
  if (reply === null) return ["note", "(nil)"];
  if (reply === "") return ["note", "(empty string)"];
  if (typeof reply === "string") {
    const text = isReport ? reply.replaceAll("\r\n", "\n") : reply;
    if (text.length > CHARACTERS_MAX)
      return ["data", display(text.slice(0, CHARACTERS_MAX + 1), true)];
    return ["data", display(indentJson(text) ?? text, true)];
  }
  if ("integer" in reply) return ["note", `(integer) ${reply.integer}`];
  if ("error" in reply) return ["error", `(error) ${display(reply.error)}`];
  return ["data", display({ base64: reply.base64.slice(0, 2 * CHARACTERS_MAX) }, true)];
}

function* walk(reply: ExactReply, numbering: string, isReport: boolean): Generator<ReplyLine> {
  if (!Array.isArray(reply)) {
    const [kind, text] = scalar(reply, isReport);
    yield { numbering, kind, text };
    return;
  }
  if (reply.length === 0) yield { numbering, kind: "note", text: "(empty array)" };
  const width = String(reply.length).length;
  for (const [i, item] of reply.entries()) {
    const indent = i === 0 ? numbering : " ".repeat(numbering.length);
    yield* walk(item, `${indent}${String(i + 1).padStart(width)}) `, isReport);
  }
}

/** A long reply is cut, and says so. */
export function linesOf(reply: ExactReply, isReport = false): ReplyLine[] {
  const lines: ReplyLine[] = [];
  let room = CHARACTERS_MAX;
  for (const line of walk(reply, "", isReport)) {
    const isFull = lines.length === LINES_MAX;
    if (!isFull) lines.push({ ...line, text: line.text.slice(0, room) });
    room -= line.text.length;
    if (isFull || room < 0) {
      const limit = isFull ? `${count(LINES_MAX)} values` : `${count(CHARACTERS_MAX)} characters`;
      return [...lines, { numbering: "", kind: "note", text: `(cut after ${limit})` }];
    }
  }
  return lines;
}
