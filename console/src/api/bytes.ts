// Keys and values are bytes. This shows them as text, and reads that text back without loss.

/** As the API has them: UTF-8 as a string, anything else in base64. */
export type Bytes = string | { base64: string };

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Control characters, and those that are invisible or reorder the text around them. */
const HIDDEN =
  /[\p{Cc}\p{Zl}\p{Zp}\u00ad\u061c\u200b\u200e\u200f\u202a-\u202e\u2060-\u2069\ufeff]/gu;
/** One UTF-8 character of several bytes, or else one byte, in a binary string. */
const NOT_ASCII =
  /(?:[\xc2-\xdf]|\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf]|[\x80-\xff]/g;
/** Bytes that one call of String.fromCharCode takes. */
const CHUNK_SIZE = 8192;

/** A binary string has one character for each byte. */
export function binaryOf(bytes: Bytes): string {
  if (typeof bytes !== "string") return atob(bytes.base64);
  const encoded = encoder.encode(bytes);
  let binary = "";
  for (let at = 0; at < encoded.length; at += CHUNK_SIZE) {
    binary += String.fromCharCode(...encoded.subarray(at, at + CHUNK_SIZE));
  }
  return binary;
}

export function fromBinary(binary: string): Bytes {
  const encoded = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) encoded[i] = binary.charCodeAt(i);
  try {
    return decoder.decode(encoded);
  } catch {
    return { base64: btoa(binary) };
  }
}

function hex(binary: string, prefix: string): string {
  return binary.replace(/./gs, (byte) => prefix + byte.charCodeAt(0).toString(16).padStart(2, "0"));
}

function byteOf(digits: string): string {
  return String.fromCharCode(Number.parseInt(digits, 16));
}

export function sizeOf(bytes: Bytes): number {
  return binaryOf(bytes).length;
}

/** Whether a text field would lose or hide something. Only a multi-line one keeps \n and \t. */
export function needsEscapes(bytes: Bytes, multiline = false): boolean {
  if (typeof bytes !== "string") return true;
  return (multiline ? bytes.replace(/[\n\t]/g, "") : bytes).search(HIDDEN) >= 0;
}

/** With \xNN for hidden characters and for bytes that are not UTF-8, and \\ for a backslash. */
export function toEscaped(bytes: Bytes, multiline = false): string {
  const utf8 = binaryOf(bytes)
    .replaceAll("\\", "\\\\")
    .replace(NOT_ASCII, (binary) => (binary.length > 1 ? binary : hex(binary, "\\x")));
  return String(fromBinary(utf8)).replace(HIDDEN, (character) => {
    if (multiline && "\n\t".includes(character)) return character;
    return hex(character < "\x80" ? character : binaryOf(character), "\\x");
  });
}

export function fromEscaped(text: string): Bytes {
  return fromBinary(
    binaryOf(text).replace(/\\(?:\\|x([0-9a-fA-F]{2}))?/g, (whole, digits?: string) => {
      if (whole === "\\") throw new Error("A backslash must begin \\xNN or \\\\.");
      return digits === undefined ? "\\" : byteOf(digits);
    }),
  );
}

export function display(bytes: Bytes, multiline = false): string {
  return typeof bytes === "string" && !needsEscapes(bytes, multiline)
    ? bytes
    : toEscaped(bytes, multiline);
}

/** The first `size` bytes, and the rest of their last UTF-8 character. `skipsRest` omits such a rest. */
export function sliceAtCharacters(bytes: Bytes, skipsRest: boolean, size: number): Bytes {
  const binary = binaryOf(bytes);
  const startFrom = (at: number) => at + binary.slice(at, at + 3).search(/[^\x80-\xbf]|$/);
  return fromBinary(binary.slice(skipsRest ? startFrom(0) : 0, startFrom(size)));
}

export function toPercent(bytes: Bytes): string {
  return binaryOf(bytes).replace(/[^\w:~-]/g, (byte) => hex(byte, "%"));
}

export function fromPercent(text: string): Bytes {
  return fromBinary(text.replace(/%([0-9a-fA-F]{2})/g, (_, digits: string) => byteOf(digits)));
}
