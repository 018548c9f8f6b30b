// Reads the stored keys and values of the profile `ring` (src/compat/ring/front/ring_record.h).

import { type Bytes, binaryOf, fromBinary } from "./bytes";

const KEY_SIZE = 5;
export const RING_HEAD_SIZE = 17;

export interface RingRecord {
  before: bigint;
  time: bigint;
  value: Bytes | null; // null: deleted by serverDelete.
}

function viewOf(binary: string): DataView {
  return new DataView(Uint8Array.from(binary, (byte) => byte.charCodeAt(0)).buffer);
}

/** Another interface may have stored any key, which stays as it is. */
export function ringKeyName(stored: Bytes): Bytes {
  const view = viewOf(binaryOf(stored));
  if (![KEY_SIZE, KEY_SIZE + 1].includes(view.byteLength) || view.getUint8(0) > 3) return stored;
  const key = String(view.getUint32(1) - 2 ** 31);
  return view.byteLength === KEY_SIZE ? key : `${key} (server ${view.getUint8(KEY_SIZE)} only)`;
}

/** Returns the stored form of a key that is written as an integer; any other stays as it is. */
export function ringStoredKey(name: Bytes): Bytes {
  const key = typeof name === "string" && /^-?\d+$/.test(name) ? Number(name) : undefined;
  if (key === undefined || key < -(2 ** 31) || key >= 2 ** 31) return name;
  const view = new DataView(new ArrayBuffer(KEY_SIZE));
  view.setUint8(0, (key >> 6) & 3);
  view.setUint32(1, key + 2 ** 31);
  return fromBinary(String.fromCharCode(...new Uint8Array(view.buffer)));
}

/** The key under which a replica stores what serverPut and serverDelete did to it alone. */
export function ringOwnKey(stored: Bytes, server: number): Bytes {
  return fromBinary(binaryOf(stored) + String.fromCharCode(server));
}

export function readRingRecord(stored: Bytes): RingRecord | undefined {
  const binary = binaryOf(stored);
  const head = viewOf(binary.slice(0, RING_HEAD_SIZE));
  if (head.byteLength < RING_HEAD_SIZE || head.getUint8(16) > 1) return undefined;
  return {
    before: head.getBigInt64(0, true),
    time: head.getBigInt64(8, true),
    value: head.getUint8(16) === 1 ? fromBinary(binary.slice(RING_HEAD_SIZE)) : null,
  };
}
