// Runs typed commands, and keeps the last ones. They may hold passwords, so they stay in memory.

import type { Bytes } from "../../api/bytes";
import { COMMANDS_TIMEOUT_MS } from "../../api/commands";
import { keyspacePath, mayHaveHappened, messageOf, OutcomeUnknown, request } from "../../api/http";
import { cluster } from "../../state/cluster";
import { Store } from "../../state/store";
import { linesOf, parseReplies, type ReplyLine } from "./replies";
import { splitWords } from "./words";

const EXCHANGES_MAX = 100;
/** The options of Q.WITH, and how many words each has. */
const OPTION_WORDS: Record<string, number | undefined> = {
  LEVEL: 2,
  MAXSTALE: 2,
  REQID: 2,
  AFTER: 2,
  WITHMETA: 1,
  STAMP: 2,
};

export interface Exchange {
  id: number;
  keyspace: string;
  line: string;
  reply: ReplyLine[];
}

export interface Typed {
  line: string;
  words: Bytes[];
}

export const transcript = new Store<{ exchanges: Exchange[] }>({ exchanges: [] });
let nextId = 0;

// The next user of this tab must not see them.
cluster.subscribe(() => {
  if (cluster.value.needsLogin) transcript.update({ exchanges: [] });
});

/** One command on each line. Throws if any is miswritten. */
export function parseInput(input: string): Typed[] {
  const lines = input.split(/\r?\n/);
  return lines
    .map((line, i) => {
      try {
        return { line, words: splitWords(line) };
      } catch (error) {
        const place = lines.length > 1 ? `in line ${i + 1}, ` : "";
        throw new Error(`Nothing was run: ${place}${messageOf(error)}.`);
      }
    })
    .filter(({ words }) => words.length > 0);
}

/** In capitals. After Q.WITH it is that of the command behind the options. */
export function nameOf({ words }: Typed): string {
  const wordAt = (at: number) => {
    const word = words[at];
    return typeof word === "string" ? word.toUpperCase() : "";
  };
  if (wordAt(0) !== "Q.WITH") return wordAt(0);
  let at = 1;
  while (OPTION_WORDS[wordAt(at)]) at += OPTION_WORDS[wordAt(at)] ?? 0;
  return wordAt(at) || wordAt(0);
}

/** A refusal names its command by the index in the request, as "([1])". */
function failureOf(error: unknown, commands: Typed[]): Error {
  const message = messageOf(error);
  if (mayHaveHappened(error)) return new OutcomeUnknown(message, false);
  const [, reason, index] = message.match(/^(.*) \(\[(\d+)\]\)$/) ?? [];
  const refused = commands[Number(index)];
  return new Error(`Nothing was run: ${refused ? `${nameOf(refused)}: ${reason}` : message}.`);
}

/** As one pipeline. Throws if the request fails as a whole. */
export async function execute(base: string, keyspace: string, commands: Typed[]): Promise<void> {
  const { text } = await request(base, keyspacePath(keyspace, "commands?allow=server"), {
    json: commands.map(({ words }) => words),
    timeoutMs: COMMANDS_TIMEOUT_MS,
  }).catch((error) => Promise.reject(failureOf(error, commands)));
  if (cluster.value.needsLogin) return;
  const replies = parseReplies(text);
  const added = commands.map((command, i) => ({
    id: nextId++,
    keyspace,
    line: command.line,
    reply: linesOf(replies[i] ?? null, ["INFO", "CLUSTER"].includes(nameOf(command))),
  }));
  const room = Math.max(EXCHANGES_MAX, added.length);
  transcript.update({ exchanges: [...transcript.value.exchanges, ...added].slice(-room) });
}
