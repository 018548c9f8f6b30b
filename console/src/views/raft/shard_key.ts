// Finds a key for the writes that the Raft view makes to one shard.

import { toPercent } from "../../api/bytes";
import { keyspacePath, requestJson } from "../../api/http";
import type { KeyLocation, Placement } from "../../api/types";

const KEY_BATCH = 16;
const KEY_TRIES_MAX = 8192;

/** Varies `name` until the server places it in the shard. */
export async function findKey(
  base: string,
  keyspace: string,
  shard: number,
  name: string,
): Promise<string> {
  const { ranges } = await requestJson<Placement>(base, keyspacePath(keyspace, "placement"));
  const prefix = ranges.find((range) => range.shard === shard)?.first_key;
  const fits = async (key: string) =>
    (await requestJson<KeyLocation>(base, keyspacePath(keyspace, `locate?for=${toPercent(key)}`)))
      .shard === shard;
  if (await fits(name)) return name;
  if (prefix !== undefined && (await fits(`${prefix} ${name}`))) return `${prefix} ${name}`;
  for (let first = 0; prefix === undefined && first < KEY_TRIES_MAX; first += KEY_BATCH) {
    const keys = Array.from({ length: KEY_BATCH }, (_, i) => `${name}:${first + i}`);
    const key = keys[(await Promise.all(keys.map(fits))).indexOf(true)];
    if (key !== undefined) return key;
  }
  throw new Error("no key was found for this shard; write one under Commands");
}
