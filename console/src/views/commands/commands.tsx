// The command line: Redis commands with the rights of the logged-in user.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { OutcomeUnknown } from "../../api/http";
import { useAction } from "../../state/poll";
import { navigate } from "../../state/route";
import { useStore } from "../../state/store";
import { Button, Card, Data, Empty, Failure, Form, Scroll, Select } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { Confirmation, effectsOf } from "./confirmation";
import { type Exchange, execute, parseInput, type Typed, transcript } from "./transcript";

function Transcript({ exchanges }: { exchanges: Exchange[] }) {
  const log = useRef<HTMLDivElement>(null);
  // biome-ignore lint/correctness/useExhaustiveDependencies: shows the start of a new exchange.
  useLayoutEffect(() => {
    const last = log.current?.lastElementChild;
    if (last instanceof HTMLElement) log.current?.parentElement?.scrollTo(0, last.offsetTop - 12);
  }, [exchanges.at(-1)?.id]);
  return (
    <div class="value-box transcript">
      <Scroll label="Replies">
        <div ref={log} role="log" class="stack">
          {exchanges.map(({ id, keyspace, line, reply }) => (
            <div key={id} class="exchange">
              <strong>
                <span class="mono muted">{keyspace}&gt; </span>
                <Data of={line} limit={2000} />
              </strong>
              {reply.map(({ numbering, kind, text }, i) => (
                // biome-ignore lint/suspicious/noArrayIndexKey: a reply never changes.
                <pre key={i}>
                  <span class="muted">{numbering}</span>
                  <bdi class={kind}>{text}</bdi>
                </pre>
              ))}
            </div>
          ))}
        </div>
      </Scroll>
    </div>
  );
}

/** Enter submits. In a single line, the arrow keys recall `earlier` lines. */
function Prompt(props: {
  keyspace: string;
  text: string;
  earlier: string[];
  busy: boolean;
  onInput: (text: string) => void;
  onSubmit: () => void;
}) {
  const { text, earlier, onInput } = props;
  const recall = useRef({ back: 0, draft: "" });
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => field.current?.focus(), []);
  const step = (by: number) => {
    const { back, draft } = recall.current;
    const to = Math.max(0, Math.min(back + by, earlier.length));
    if (to === back) return;
    recall.current = { back: to, draft: back === 0 ? text : draft };
    onInput(to === 0 ? draft : (earlier.at(-to) ?? ""));
  };
  const submit = () => {
    recall.current = { back: 0, draft: "" };
    if (!props.busy) props.onSubmit();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const isArrow = event.key === "ArrowUp" || event.key === "ArrowDown";
    if (event.shiftKey || event.isComposing) return;
    if (event.key === "Enter") submit();
    else if (isArrow && !text.includes("\n")) step(event.key === "ArrowUp" ? 1 : -1);
    else return;
    event.preventDefault();
  };
  return (
    <Form class="toolbar prompt" onSubmit={submit}>
      <label class="field">
        <span>Command in {props.keyspace}</span>
        <textarea
          ref={field}
          rows={Math.min(text.split("\n").length, 8)}
          value={text}
          readOnly={props.busy}
          autocapitalize="off"
          autocomplete="off"
          spellcheck={false}
          onInput={(event) => onInput(event.currentTarget.value)}
          onKeyDown={onKeyDown}
        />
      </label>
      <Button submits kind="primary" disabled={props.busy}>
        Run
      </Button>
    </Form>
  );
}

function explainDoubt(error: unknown): never {
  if (!(error instanceof OutcomeUnknown)) throw error;
  throw new Error(`${error.message}. The outcome is unknown: check before you repeat a write.`);
}

export function Commands({ session, base, params }: Omit<ViewProps, "status">) {
  const { exchanges } = useStore(transcript);
  const [text, setText] = useState("");
  const [unconfirmed, setUnconfirmed] = useState<Typed[]>();
  const action = useAction();
  const names = session.keyspaces.map(({ name }) => name);
  const { keyspace } = params;
  if (keyspace === undefined) {
    return <Empty title="No keyspaces">User {session.user} can use none.</Empty>;
  }
  const send = async (commands: Typed[]) => {
    await execute(base, keyspace, commands);
    setText("");
  };
  const effects = (commands: Typed[]) =>
    commands.flatMap((command) => effectsOf(command, keyspace, session.keyspaces));
  const submit = async () => {
    const commands = parseInput(text);
    if (effects(commands).length > 0) setUnconfirmed(commands);
    else if (commands.length > 0) await send(commands).catch(explainDoubt);
  };
  return (
    <Card
      title="Command line"
      aside={
        <>
          <Select
            label="Keyspace"
            value={keyspace}
            options={[...new Set([...names, keyspace])]}
            onChange={(chosen) => navigate("commands", { keyspace: chosen })}
          />
          <Button onClick={() => transcript.update({ exchanges: [] })}>Clear</Button>
        </>
      }
    >
      <Transcript exchanges={exchanges} />
      <Failure error={action.error} />
      <Prompt
        keyspace={keyspace}
        text={text}
        earlier={exchanges.map(({ line }) => line)}
        busy={action.busy}
        onInput={setText}
        onSubmit={() => action.run(submit)}
      />
      <p class="muted small">
        Commands run as user {session.user}, and are quoted as in redis-cli. Shift+Enter adds a
        line, and ↑ recalls one. Blocking commands, MULTI, SELECT and SUBSCRIBE need a Redis client.
      </p>
      {unconfirmed && (
        <Confirmation
          base={base}
          effects={effects(unconfirmed)}
          onClose={() => setUnconfirmed(undefined)}
          onSubmit={() => send(unconfirmed)}
        />
      )}
    </Card>
  );
}
