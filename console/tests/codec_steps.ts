// Properties of the console's codecs. They need no browser.

import assert from "node:assert/strict";
import { isUtf8 } from "node:buffer";
import {
  type Bytes,
  display,
  fromEscaped,
  fromPercent,
  toEscaped,
  toPercent,
} from "../src/api/bytes";
import { splitWords } from "../src/views/commands/words";
import { parseSearch, searchText } from "../src/views/keys/search_text";

/** `samples` are random bytes, in base64. */
export function bytesRoundTrip(samples: string[]): void {
  for (const base64 of samples) {
    const buffer = Buffer.from(base64, "base64");
    const bytes: Bytes = isUtf8(buffer) ? buffer.toString() : { base64 };
    assert.deepEqual(fromEscaped(toEscaped(bytes)), bytes);
    assert.deepEqual(fromEscaped(toEscaped(bytes, true)), bytes);
    assert.deepEqual(fromPercent(toPercent(bytes)), bytes);
    const quoted = `"${toEscaped(bytes).replaceAll('"', '\\"')}"`;
    assert.deepEqual(splitWords(` ${quoted}\t${quoted}`), [bytes, bytes]);
    assert.doesNotMatch(display(bytes), /[\p{Cc}\u202e\ufeff]/u);
  }
  assert.throws(() => fromEscaped("a\\q"), /backslash/);
  assert.deepEqual(splitWords(String.raw`a\n "\n\q" 'it\'s\n' k="" `), [
    "a\\n",
    "\nq",
    "it's\\n",
    "k=",
  ]);
  assert.throws(() => splitWords("SET name O'Brien"), /column 11 is not closed/);
  assert.throws(() => splitWords('GET "a"b'), /column 7 must be followed by a space/);
}

/** The search field shows each search as a text that gives the same search again. */
export function searchesRoundTrip(): void {
  const pieces = String.raw`a é * ? [ ] ^ - \ \\ \* \[ \] \x00 \xff \x2a \x2d \x5c x41`.split(" ");
  for (const a of pieces) {
    for (const b of pieces) {
      for (const c of pieces) {
        const wanted = parseSearch(a + b + c);
        assert.deepEqual(parseSearch(searchText(wanted)), wanted, a + b + c);
      }
    }
  }
}
