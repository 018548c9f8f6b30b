// What a user types to search: a prefix, or with *, ? or [ a glob pattern. \xNN is a byte, and a
// backslash makes a backslash or one of those characters stand for itself.

import { binaryOf, fromBinary, fromPercent, toEscaped, toPercent } from "../../api/bytes";

/** Percent-encoded, as in the address. At most one is set. */
export type Wanted = { prefix?: string; match?: string };

const PIECE = /\\x[0-9a-fA-F]{2}|\\[\\*?[\]]|./gs;

export function parseSearch(text: string): Wanted {
  if (text === "") return {};
  const pieces = binaryOf(text).match(PIECE) ?? [];
  const isPattern = pieces.some((piece) => /^[*?[]$/.test(piece));
  const binary = pieces.map((piece) => {
    const byte =
      piece.length === 4
        ? String.fromCharCode(Number.parseInt(piece.slice(2), 16))
        : piece.slice(-1);
    const isLiteral = piece.length > 1 || piece === "\\";
    return isPattern && isLiteral && /[\\*?[\]^-]/.test(byte) ? `\\${byte}` : byte;
  });
  return { [isPattern ? "match" : "prefix"]: toPercent(fromBinary(binary.join(""))) };
}

/** The text that parseSearch reads as `wanted`. */
export function searchText({ prefix, match }: Wanted): string {
  if (match === undefined) return toEscaped(fromPercent(prefix ?? "")).replace(/[*?[]/g, "\\$&");
  // toEscaped has doubled the pattern's own backslashes.
  return toEscaped(fromPercent(match)).replace(/\\\\(\\\\|\\x..|.)/gs, (_, next: string) => {
    if (/^[*?[\]]$/.test(next)) return `\\${next}`;
    return /^[-^]$/.test(next) ? `\\x${next.charCodeAt(0).toString(16)}` : next;
  });
}

/** The searches that a user with these ACL rules may make. None if it may read all keys. */
export function permittedSearches(rules: string): Wanted[] {
  const patterns = rules.split(" ").flatMap((rule) => rule.match(/^(?:%W?RW?)?~(.+)/s)?.[1] ?? []);
  if (patterns.includes("*")) return [];
  return patterns.map((pattern) => {
    const prefix = pattern.match(/^([^*?[\\]*)\*$/)?.[1];
    return prefix === undefined ? { match: toPercent(pattern) } : { prefix: toPercent(prefix) };
  });
}
