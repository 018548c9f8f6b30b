// Writes that are made only if the key is still as the user saw it.

import type { Bytes } from "../../api/bytes";
import {
  type Command,
  isError,
  type Reply,
  runCommand,
  runCommands,
  tryCommands,
} from "../../api/commands";
import type { KeyProps, Scope } from "./context";

/** A read, and the reply that it must have. */
export type Condition = [read: Command, reply: Bytes | number | null];

export const CHANGED = "Somebody else has changed this key. Nothing was done.";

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
  if (reply and tostring(reply)) ~= wanted then return 0 end
end
while at <= #ARGV do call() end
return 1`;

/** Undefined if this user or node may not run scripts. */
async function writeInScript(
  { scope, name }: KeyProps,
  conditions: Condition[],
  writes: Command[],
): Promise<boolean | undefined> {
  const words = [
    conditions.length,
    ...conditions.flatMap(([read, reply]) => [
      ...(reply === null ? [0] : [1, reply]),
      read.length,
      ...read,
    ]),
    ...writes.flatMap((write) => [write.length, ...write]),
  ];
  const [reply] = await tryCommands(scope.writes, [["EVAL", SCRIPT, 1, name, ...words]]);
  if (!isError(reply)) return reply === 1;
  if (/^NOPERM|switched off|finalize/.test(reply.error)) return undefined;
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

async function checkThenWrite({ scope }: KeyProps, conditions: Condition[], writes: Command[]) {
  const replies = await Promise.all(conditions.map(([read]) => readNewest(scope, ...read)));
  const holds = JSON.stringify(replies) === JSON.stringify(conditions.map(([, reply]) => reply));
  if (holds) await runCommands(scope.writes, writes);
  return holds;
}

/** False if a condition does not hold. Atomic in a Raft keyspace, where scripts are allowed. */
export async function writeIf(
  key: KeyProps,
  conditions: Condition[],
  writes: Command[],
): Promise<boolean> {
  const isRaft = key.scope.keyspace.engine === "raft";
  const isWritten = isRaft ? await writeInScript(key, conditions, writes) : undefined;
  return isWritten ?? (await checkThenWrite(key, conditions, writes));
}
