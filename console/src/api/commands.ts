// Commands on data, through POST /v1/cluster/keyspaces/NAME/commands.

import type { Bytes } from "./bytes";
import { keyspacePath, requestJson } from "./http";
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

/** One reply for each command; errors are replies. */
export async function tryCommands(target: Target, commands: Command[]): Promise<Reply[]> {
  const route = target.level ? `commands?level=${encodeURIComponent(target.level)}` : "commands";
  const { results } = await requestJson<{ results: Reply[] }>(
    target.base,
    keyspacePath(target.keyspace, route),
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

export async function runCommand<T extends Reply>(target: Target, ...command: Command): Promise<T> {
  return (await runCommands(target, [command]))[0] as T;
}
