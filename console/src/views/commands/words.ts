// Splits a command line into words, with the quoting of redis-cli.

import { type Bytes, fromEscaped } from "../../api/bytes";

/** Unquoted text, which may be followed by one quoted part. */
const WORD = /([^ \t"']*)(?:"((?:[^"\\]|\\.)*)"|'((?:\\'|[^'])*)')?/sy;
const ESCAPES: Record<string, string | undefined> = {
  n: "\n",
  r: "\r",
  t: "\t",
  b: "\b",
  a: "\x07",
  "\\": "\\\\",
};

/** These return the notation of fromEscaped. */
function literal(text: string): string {
  return text.replaceAll("\\", "\\\\");
}

function doubleQuoted(text: string): string {
  return text.replace(/\\(?:x[0-9a-fA-F]{2}|(.))/gs, (whole, letter?: string) =>
    letter === undefined ? whole : (ESCAPES[letter] ?? letter),
  );
}

export function splitWords(line: string): Bytes[] {
  const words: Bytes[] = [];
  for (let at = 0; at < line.length; at++) {
    if (" \t".includes(line.charAt(at))) continue;
    WORD.lastIndex = at;
    const [whole = "", plain = "", double, single] = WORD.exec(line) ?? [];
    at += whole.length;
    if (!" \t".includes(line.charAt(at))) {
      throw new Error(
        (double ?? single) === undefined
          ? `the quote at column ${at + 1} is not closed on its line`
          : `the quote that closes at column ${at} must be followed by a space`,
      );
    }
    const quoted = doubleQuoted(double ?? "") + literal(single?.replaceAll("\\'", "'") ?? "");
    words.push(fromEscaped(literal(plain) + quoted));
  }
  return words;
}
