// Names for nodes, shards and keys. Under a profile they are the older system's, as the server
// reports them. Everywhere else in the console, a number is a member number or a shard id.

import type { Bytes } from "../api/bytes";
import { readRingRecord, ringKeyName, ringStoredKey } from "../api/ring";
import type { ProfileTerms, Session, Shard, Status } from "../api/types";
import { capitalize } from "../ui/format";

const order = new Intl.Collator("en", { numeric: true });
const conjunction = new Intl.ListFormat("en");

let profile: ProfileTerms | undefined;
/** Removed nodes and shards keep their labels, because past events name them. */
const nodeLabels = new Map<number, string>();
const shardLabels = new Map<number, string>();

export function learnTerms(session?: Session, status?: Status): void {
  if (session?.profile?.name !== profile?.name) {
    nodeLabels.clear();
    shardLabels.clear();
  }
  profile = session?.profile;
  for (const { number, label } of status?.profile?.nodes ?? []) nodeLabels.set(number, label);
  for (const { id, label } of status?.profile?.shards ?? []) shardLabels.set(id, label);
}

export function nodeNoun(): string {
  return profile?.node_noun ?? "node";
}

/** Under a profile, # marks a native number, so that it is not taken for the system's. */
export function nodeLabel(node: number): string {
  return nodeLabels.get(node) ?? (nodeLabels.size > 0 ? `#${node}` : String(node));
}

export function nodeName(node: number): string {
  return `${nodeNoun()} ${nodeLabel(node)}`;
}

export function nodeTitle(node: number): string {
  return capitalize(nodeName(node));
}

export function compareNodes(a: number, b: number): number {
  return order.compare(nodeLabel(a), nodeLabel(b));
}

export function nodeList(nodes: number[]): string {
  return nodes.toSorted(compareNodes).map(nodeLabel).join(", ");
}

/** As in a sentence: "node 1", or "nodes 1, 2, and 3". */
export function nodeNames(nodes: number[]): string {
  const labels = conjunction.format(nodes.toSorted(compareNodes).map(nodeLabel));
  return `${nodeNoun()}${nodes.length > 1 ? "s" : ""} ${labels}`;
}

export function shardNoun(keyspace?: string | null): string {
  return profile && keyspace === profile.keyspace ? profile.shard_noun : "shard";
}

export function shardLabel(shard: number): string {
  return shardLabels.get(shard) ?? (profile ? `#${shard}` : String(shard));
}

export function shardTitle(shard: number): string {
  const noun = profile && shardLabels.has(shard) ? profile.shard_noun : "shard";
  return `${capitalize(noun)} ${shardLabel(shard)}`;
}

/** Renames the nodes and shards in a text that has native numbers, except in `commands`. */
export function translate(text: string): string {
  if (!profile) return text;
  const { keyspace } = profile;
  return text.replace(
    /`[^`]*`|\b(node|shard)(s?) (\d+(?:(?:, | and | to )\d+)*)\b(?![.:]\d)/gi,
    (whole, word: string | undefined, ending: string, list: string) => {
      if (word === undefined) return whole;
      const isNode = word.toLowerCase() === "node";
      const label = (digits: string) => (isNode ? nodeLabel : shardLabel)(Number(digits));
      const labels = list.replace(ending ? /\d+/g : /\d+/, label);
      const noun = isNode ? nodeNoun() : shardNoun(labels.includes("#") ? null : keyspace);
      return `${word === word.toLowerCase() ? noun : capitalize(noun)}${ending} ${labels}`;
    },
  );
}

/** The shard that the Raft view opens on, and whose roles the lab shows. */
export function mainShard({ shards }: Status, labKeyspace: string): Shard | undefined {
  return shards.find((one) => one.keyspace === (profile?.keyspace ?? labKeyspace)) ?? shards[0];
}

export function encodingOf(keyspace?: string | null): ProfileTerms["encoding"] | undefined {
  return keyspace === profile?.keyspace ? profile?.encoding : undefined;
}

/** Returns a stored key as the keyspace's clients know it. */
export function keyName(keyspace: string | null | undefined, stored: Bytes): Bytes {
  return encodingOf(keyspace) === "ring" ? ringKeyName(stored) : stored;
}

/** Returns the stored form of a key that may be written as the keyspace's clients know it. */
export function storedKey(keyspace: string, name: Bytes): Bytes {
  return encodingOf(keyspace) === "ring" ? ringStoredKey(name) : name;
}

/** Returns a stored string as the keyspace's clients know it. */
export function clientValue(keyspace: string, stored: Bytes): Bytes {
  const encoding = encodingOf(keyspace);
  if (encoding === "lists" && stored === "") return "[]";
  const record = encoding === "ring" ? readRingRecord(stored) : undefined;
  return record ? (record.value ?? "(deleted)") : stored;
}
