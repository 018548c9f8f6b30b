// Asks one node what it holds of a key. None of these requests repairs a replica.

import { type Bytes, display, toPercent } from "../../api/bytes";
import { type Reply, runCommand } from "../../api/commands";
import { keyspacePath, requestJson } from "../../api/http";
import { readRingRecord, ringOwnKey } from "../../api/ring";
import type { Inspection, KeyCopies, KeyCopy } from "../../api/types";
import type { Member } from "../../state/cluster";
import { clientValue, encodingOf, nodeLabel } from "../../state/terms";
import type { KeyProps } from "./context";
import { COLLECTIONS } from "./types";

export interface Copy extends Omit<Inspection, "node"> {
  digest?: string;
  text?: string;
  ringTime?: bigint;
}

export interface Holdings {
  copy?: Copy;
  hints: (Copy & { target: number })[];
  hasMoreHints?: boolean;
}

const PREVIEW_BYTES = 200;
const PREVIEW_ROWS = 5;

/** What the node at `base` learns of all replicas within a second. */
export async function inspect(
  { scope, name }: KeyProps,
  base: string | null,
): Promise<Inspection[]> {
  const path = `/v1/${encodeURIComponent(scope.keyspace.name)}/${toPercent(name)}`;
  if (name === "." || name === "..") throw new Error("a browser cannot name this key in a path");
  return (await requestJson<{ replicas: Inspection[] }>(base, `${path}?inspect=1&wait=1000`))
    .replicas;
}

async function preview({ scope, name }: KeyProps, base: string | null): Promise<string> {
  const target = {
    ...scope.reads,
    base,
    level: "local",
    timeoutMs: 3000,
  };
  const type = await runCommand<string>(target, "TYPE", name);
  const collection = COLLECTIONS[type];
  if (type === "none") return "";
  if (!collection) {
    const text = display(await runCommand<Bytes>(target, "GETRANGE", name, 0, PREVIEW_BYTES), true);
    return text.length > PREVIEW_BYTES ? `${text.slice(0, PREVIEW_BYTES)}…` : text;
  }
  const { rows } = collection.parse(
    await runCommand<Reply[]>(target, ...collection.read(name, "0")),
    "0",
  );
  const lines = rows
    .slice(0, PREVIEW_ROWS)
    .map((row) => row.map((cell) => display(cell).slice(0, 40)).join(": "));
  return lines.join("\n") + (rows.length > PREVIEW_ROWS ? "\n…" : "");
}

function present(keyspace: string, copy: KeyCopy): Copy {
  const parts = copy.values.map((value) => display(clientValue(keyspace, value), true));
  const separator = (i: number) =>
    i === 0 ? "" : copy.holds === "hash" && i % 2 === 1 ? ": " : "\n";
  const text = parts.map((part, i) => separator(i) + part).join("") + (copy.truncated ? "…" : "");
  const record = encodingOf(keyspace) === "ring" ? readRingRecord(copy.values[0] ?? "") : undefined;
  return { ...copy, text, ringTime: record?.time };
}

async function loadLeaderless({ scope, name }: KeyProps, member: Member): Promise<Holdings> {
  const keyspace = scope.keyspace.name;
  const ask = (key: Bytes) =>
    requestJson<KeyCopies>(member.base, keyspacePath(keyspace, `copy?for=${toPercent(key)}`));
  const answer = await ask(name);
  let copy = answer.copy && present(keyspace, answer.copy);
  if (copy && encodingOf(keyspace) === "ring") {
    // A server's own record overrides the common record that it names.
    const own = (await ask(ringOwnKey(name, Number(nodeLabel(member.number))))).copy;
    if (own && readRingRecord(own.values[0] ?? "")?.before === (copy.ringTime ?? 0n))
      copy = present(keyspace, own);
  }
  const hints = answer.hints.map((hint) => ({ ...present(keyspace, hint), target: hint.target }));
  return { copy, hints, hasMoreHints: !answer.hints_complete };
}

export async function loadHoldings(props: KeyProps, member: Member): Promise<Holdings> {
  if (props.scope.keyspace.engine === "leaderless") return loadLeaderless(props, member);
  // A keyspace's floor may forbid the local read. The version is still worth showing.
  const [all, text] = await Promise.all([
    inspect(props, member.base),
    preview(props, member.base).catch(() => undefined),
  ]);
  const own = all.find(({ node, error }) => node === member.number && error === undefined);
  return { copy: own && { ...own, text }, hints: [] };
}
