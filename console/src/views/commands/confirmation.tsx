// Asks before commands that delete or exchange whole keyspaces, and says where and how much.

import { runCommand } from "../../api/commands";
import type { SessionKeyspace } from "../../api/types";
import { useLoad } from "../../state/poll";
import { Dialog } from "../../ui/dialog";
import { plural } from "../../ui/format";
import { nameOf, type Typed } from "./transcript";

export interface Effect {
  command: string;
  action: string;
  sentence: string;
  keyspaces: string[];
}

/** Empty for a command that needs no confirmation. */
export function effectsOf(typed: Typed, chosen: string, all: SessionKeyspace[]): Effect[] {
  const command = nameOf(typed);
  const numbered = all.filter(({ number }) => number !== null);
  if (command === "FLUSHDB" || command === "FLUSHALL") {
    const keyspaces = command === "FLUSHDB" ? [chosen] : numbered.map(({ name }) => name);
    // With `clustercommands`, a user can flush keyspaces that its session does not list.
    const others = command === "FLUSHALL" ? ", and of any other keyspace with a number" : "";
    const sentence = `deletes all keys of the following${others}. This cannot be undone.`;
    return [{ command, action: "Delete all keys", sentence, keyspaces }];
  }
  if (command === "SWAPDB") {
    const numbers = typed.words.slice(-2).map(Number);
    const swapped = numbered.filter(({ number }) => numbers.includes(number ?? -1));
    const sentence = `exchanges databases ${numbers.join(" and ")} for all clients.`;
    return [{ command, action: "Swap", sentence, keyspaces: swapped.map(({ name }) => name) }];
  }
  if (command === "FUNCTION" && typed.words.some((word) => /^flush$/i.test(String(word)))) {
    const sentence = "with FLUSH deletes all libraries of the cluster. This cannot be undone.";
    return [{ command, action: "Delete all functions", sentence, keyspaces: [] }];
  }
  return [];
}

function KeyCount(target: { base: string; keyspace: string }) {
  const { data, error } = useLoad(target.keyspace, () => runCommand<number>(target, "DBSIZE"));
  const unknown = error === undefined ? "counting…" : `its keys cannot be counted (${error})`;
  return (
    <p>
      Keyspace <strong>{target.keyspace}</strong>:{" "}
      {data === undefined ? unknown : plural(data, "key")}
    </p>
  );
}

export function Confirmation(props: {
  base: string;
  effects: Effect[];
  onSubmit: () => Promise<void>;
  onClose: () => void;
}) {
  const effects = new Map(props.effects.map((one) => [`${one.command} ${one.sentence}`, one]));
  const distinct = (field: "command" | "action") => [
    ...new Set(props.effects.map((one) => one[field])),
  ];
  return (
    <Dialog
      title={`Run ${distinct("command").join(" and ")}?`}
      action={distinct("action").join(", ")}
      isDangerous
      onClose={props.onClose}
      onSubmit={props.onSubmit}
    >
      {[...effects].map(([text, { keyspaces }]) => (
        <div key={text}>
          <p>{text}</p>
          {keyspaces.map((keyspace) => (
            <KeyCount key={keyspace} base={props.base} keyspace={keyspace} />
          ))}
        </div>
      ))}
    </Dialog>
  );
}
