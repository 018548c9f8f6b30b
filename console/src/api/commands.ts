// Commands on data, through POST /v1/cluster/keyspaces/NAME/commands.

import type { Bytes } from "./bytes";
import { keyspacePath, mayHaveHappened, messageOf, OutcomeUnknown, requestJson } from "./http";
import type { Engine } from "./types";

export type Command = (Bytes | number)[];
export type Reply = Bytes | number | null | { error: string } | Reply[];

/** Strongest first. */
export const READ_LEVELS: Record<Engine, [string, ...string[]]> = {
  raft: ["linearizable", "causal", "local"],
  leaderless: ["all", "quorum", "causal", "one"],
};

/** Longer than a node's own time limit, so that its error arrives. */
export const COMMANDS_TIMEOUT_MS = 15000;

export interface Target {
  base: string | null;
  keyspace: string;
  level?: string;
  timeoutMs?: number;
}

export function isError(reply: Reply | undefined): reply is { error: string } {
  return typeof reply === "object" && reply !== null && "error" in reply;
}

/** One reply for each command; errors are replies. Reads change no statistic, and no key's heat. */
export async function tryCommands(target: Target, commands: Command[]): Promise<Reply[]> {
  const query = new URLSearchParams({
    observe: "1",
    ...(target.level && { level: target.level }),
    ...(commands.some(([name]) => name === "Q.WITH") && { allow: "server" }),
  });
  const { results } = await requestJson<{ results: Reply[] }>(
    target.base,
    keyspacePath(target.keyspace, `commands?${query}`),
    { json: commands, timeoutMs: target.timeoutMs ?? COMMANDS_TIMEOUT_MS },
  );
  return results;
}

/** Throws the first error. */
export async function runCommands(target: Target, commands: Command[]): Promise<Reply[]> {
  const replies = await tryCommands(target, commands);
  const failed = replies.find(isError);
  if (failed) throw new Error(failed.error);
  return replies;
}

async function tryWrites(target: Target, writes: Command[], hasId: boolean): Promise<Reply[]> {
  const replies = await tryCommands(target, writes).catch((error) => {
    throw mayHaveHappened(error) ? new OutcomeUnknown(messageOf(error), hasId) : error;
  });
  const unknown = replies.filter(isError).find(({ error }) => error.startsWith("OUTCOMEUNKNOWN"));
  if (unknown) throw new OutcomeUnknown(unknown.error, hasId);
  return replies;
}

/** In a Raft keyspace, a repeat with the same id gets the first reply. May throw OutcomeUnknown. */
export async function tryWrite(target: Target, write: Command, requestId: string): Promise<Reply> {
  const [reply = null] = await tryWrites(target, [["Q.WITH", "REQID", requestId, ...write]], true);
  return reply;
}

/** Writes that must not be repeated. Throws OutcomeUnknown, or the first error. */
export async function runWrites(target: Target, writes: Command[]): Promise<void> {
  const failed = (await tryWrites(target, writes, false)).find(isError);
  if (failed) throw new Error(failed.error);
}

export async function runCommand<T extends Reply>(target: Target, ...command: Command): Promise<T> {
  return (await runCommands(target, [command]))[0] as T;
}
