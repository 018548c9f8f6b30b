// Writes that are made only if the key is still as the user saw it, and only once.

import { useState } from "preact/hooks";
import { type Bytes, display } from "../../api/bytes";
import {
  type Command,
  isError,
  type Reply,
  runCommand,
  runWrites,
  tryWrite,
} from "../../api/commands";
import { Conflict } from "../../ui/dialog";
import { count } from "../../ui/format";
import type { KeyProps, Scope } from "./context";

type Value = Bytes | number | null;

/** A read, and the reply that it must have. */
export type Condition = [read: Command, reply: Value];

export const CHANGED = "Somebody else has changed this key. Nothing was done.";
const PREVIEW_LENGTH = 200;

/**
 * ARGV has the number of conditions, each condition as its reply and its read, and then the writes.
 * A command is its length and its words. A reply is 0 for nil, or 1 and its text.
 */
const SCRIPT = `
local at = 2
local function call()
  local first, last = at + 1, at + ARGV[at]
  at = last + 1
  return redis.call(unpack(ARGV, first, last))
end
for _ = 1, tonumber(ARGV[1]) do
  local wanted = ARGV[at] == "1" and ARGV[at + 1]
  at = at + 1 + ARGV[at]
  local reply = call()
  if type(reply) == "table" then reply = reply.ok end
  if type(reply) == "number" then reply = string.format("%.0f", reply) end
  if reply ~= wanted then return 0 end
end
while at <= #ARGV do call() end
return 1`;

/** One command that checks and writes. A string needs no script, which not every user may run. */
function atomicCommand(name: Bytes, conditions: Condition[], writes: Command[]): Command {
  const [[read, value] = [[], null]] = conditions;
  const [write = []] = writes;
  if (read[0] === "GET" && write[0] === "SET") {
    return [...write, ...(value === null ? ["NX"] : ["IFEQ", value])];
  }
  const words = [
    conditions.length,
    ...conditions.flatMap(([read, reply]) => [
      ...(reply === null ? [0] : [1, reply]),
      read.length,
      ...read,
    ]),
    ...writes.flatMap((write) => [write.length, ...write]),
  ];
  return ["EVAL", SCRIPT, 1, name, ...words];
}

/** Undefined if the script may not run: for this user or node, or while only deletes are taken. */
async function writeAtomically(
  { scope, name }: KeyProps,
  requestId: string,
  conditions: Condition[],
  writes: Command[],
): Promise<boolean | undefined> {
  const command = atomicCommand(name, conditions, writes);
  const reply = await tryWrite(scope.writes, command, requestId);
  if (!isError(reply)) return reply === 1 || reply === "OK";
  const needsOtherWay = /^(NOPERM|NOSPACE|OOM)|switched off/.test(reply.error);
  if (command[0] === "EVAL" && needsOtherWay) return undefined;
  throw new Error(reply.error.replace(/ script: \w+, on @.*/, ""));
}

/** A read that an edit depends on. It fails if a newer write may be on an unreachable replica. */
export async function readNewest<T extends Reply>(scope: Scope, ...read: Command): Promise<T> {
  try {
    return await runCommand<T>(scope.checks, ...read);
  } catch (error) {
    const cause = (error as Error).message;
    throw new Error(`The key could not be checked for newer writes. Nothing was done. ${cause}`);
  }
}

function isSame(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** The first condition that does not hold, with the reply that its read has now. */
async function findChange(scope: Scope, conditions: Condition[]): Promise<Condition | undefined> {
  for (const [read, shown] of conditions) {
    const reply = await readNewest<Value>(scope, ...read);
    if (!isSame(reply, shown)) return [read, reply];
  }
  return undefined;
}

/** False if a condition does not hold. Atomic in a Raft keyspace, where scripts are allowed. */
export async function writeIf(
  key: KeyProps,
  requestId: string,
  conditions: Condition[],
  writes: Command[],
): Promise<boolean> {
  const { scope } = key;
  if (scope.keyspace.engine === "raft") {
    const isWritten = await writeAtomically(key, requestId, conditions, writes);
    if (isWritten !== undefined) return isWritten;
  }
  if (await findChange(scope, conditions)) return false;
  await runWrites(scope.writes, writes);
  return true;
}

function changeText([[command], reply]: Condition): string {
  if (command === "EXISTS" ? reply === 0 : command === "TYPE" && reply === "none") {
    return "The key is gone.";
  }
  if (reply === null) return "The value is gone.";
  if (command === "TYPE") return `It is a ${reply} now.`;
  if (command === "PEXPIRETIME") return "It has another TTL now.";
  if (typeof reply === "number") return `Its size is ${count(reply)} now.`;
  const text = display(reply);
  return `The value is now: ${text.slice(0, PREVIEW_LENGTH)}${text.length > PREVIEW_LENGTH ? "…" : ""}`;
}

/**
 * The write of a dialog that stays open after a conflict. It tells the user what the key has now, and
 * the next attempt is conditional on that.
 */
export function useWrite(key: KeyProps) {
  const [told, setTold] = useState<Condition[]>([]);
  const write = async (id: string, shown: Condition[], writes: Command[], failure = CHANGED) => {
    const conditions = shown.map((one) => told.findLast(([read]) => isSame(read, one[0])) ?? one);
    const isWritten = await writeIf(key, id, conditions, writes).finally(key.scope.refresh);
    if (isWritten) return;
    const change = await findChange(key.scope, conditions).catch(() => undefined);
    if (change) setTold([...told, change]);
    throw new Conflict(change ? `${failure} ${changeText(change)}` : failure);
  };
  const isWarned = told.length > 0;
  return { write, isWarned, label: (action: string) => (isWarned ? `${action} anyway` : action) };
}
