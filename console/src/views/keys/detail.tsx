// One key: its type, size and TTL, its value, and its replicas.

import { useEffect, useRef, useState } from "preact/hooks";
import type { Bytes } from "../../api/bytes";
import { type Command, type Reply, runCommand, runWrites, tryCommands } from "../../api/commands";
import { RING_HEAD_SIZE } from "../../api/ring";
import type { Member } from "../../state/cluster";
import { useLoad } from "../../state/poll";
import { href } from "../../state/route";
import { encodingOf, keyName } from "../../state/terms";
import { Dialog, useHeldInDialog } from "../../ui/dialog";
import { duration, optional, plural, size } from "../../ui/format";
import { Await, Button, Card, Data, Empty, Facts, TextField } from "../../ui/widgets";
import { CHANGED, type Condition, readNewest, useWrite } from "./conditional";
import type { KeyProps } from "./context";
import { Copies } from "./copies";
import { Elements } from "./elements";
import { StringValue } from "./string_value";
import { COLLECTIONS } from "./types";

async function describe({ scope, name }: KeyProps) {
  const type = await runCommand<string>(scope.reads, "TYPE", name);
  const readLength = [COLLECTIONS[type]?.lengthCommand ?? "STRLEN", name];
  const readExpiry = ["PEXPIRETIME", name];
  const [ttl, length, expiry] = await tryCommands(scope.reads, [
    ["PTTL", name],
    readLength,
    ...(scope.keyspace.engine === "raft" ? [readExpiry] : []),
  ]);
  const ifRead = (read: Command, reply?: Reply): Condition[] =>
    typeof reply === "number" ? [[read, reply]] : [];
  return {
    type,
    ttlMs: typeof ttl === "number" ? ttl : undefined,
    length: typeof length === "number" ? length : undefined,
    sameLength: ifRead(readLength, length),
    sameExpiry: ifRead(readExpiry, expiry),
  };
}

type About = Awaited<ReturnType<typeof describe>>;

function TtlDialog(props: KeyProps & { about: About; onClose: () => void }) {
  const { scope, name } = props;
  const { ttlMs = -1, sameExpiry } = props.about;
  const [text, setText] = useState(ttlMs < 0 ? "" : String(Math.ceil(ttlMs / 1000)));
  const { write, isWarned, label } = useWrite(props);
  const save = async (requestId: string) => {
    const ms = Math.round(Number(text) * 1000);
    const expires = text.trim() !== "";
    if (expires && !(ms > 0 && Number.isSafeInteger(ms))) {
      throw new Error("The TTL must be a positive number of seconds, or empty.");
    }
    if (scope.keyspace.engine === "raft") {
      // An application may renew the TTL all the time.
      const shown: Condition[] = [[["EXISTS", name], 1], ...(isWarned ? [] : sameExpiry)];
      return write(requestId, shown, [expires ? ["PEXPIRE", name, ms] : ["PERSIST", name]]);
    }
    // A leaderless keyspace has no EXPIRE: a string is written again, with the new time.
    const value = await readNewest<Bytes | null>(scope, "GET", name);
    if (value === null) throw new Error(CHANGED);
    await runWrites(scope.writes, [["SET", name, value, ...(expires ? ["PX", ms] : [])]]);
    scope.refresh();
  };
  return (
    <Dialog title="Time to live" action={label("Save")} onClose={props.onClose} onSubmit={save}>
      <TextField label="Seconds from now; empty for no expiry" value={text} onInput={setText} />
    </Dialog>
  );
}

function DeleteDialog(
  props: KeyProps & {
    about: About;
    amount?: string;
    sameValue?: Condition;
    onDeleted: () => void;
    onClose: () => void;
  },
) {
  const { scope, name, about } = props;
  const [sameValue] = useState(about.type === "string" && props.sameValue ? [props.sameValue] : []);
  const { write, isWarned, label } = useWrite(props);
  const remove = async (requestId: string) => {
    // A busy key changes all the time, so after one warning only its type counts.
    const contents = isWarned ? [] : [...sameValue, ...about.sameLength];
    await write(requestId, [[["TYPE", name], about.type], ...contents], [["DEL", name]]);
    props.onDeleted();
  };
  return (
    <Dialog
      title="Delete this key?"
      action={label("Delete")}
      isDangerous
      onClose={props.onClose}
      onSubmit={remove}
    >
      <p>
        <Data of={name} />
        {props.amount && !isWarned && ` (${props.amount})`} will be deleted from keyspace{" "}
        {scope.keyspace.name}. This cannot be undone.
      </p>
    </Dialog>
  );
}

export function Detail(props: KeyProps & { members: Member[] }) {
  const { scope, name } = props;
  const { keyspace, reads } = scope;
  const [dialog, setDialog] = useState<"ttl" | "delete">();
  const loaded = useLoad("key", () => describe(props), {
    revision: `${scope.revision} ${reads.base} ${reads.level}`,
    intervalMs: 5000,
  });
  const about = useHeldInDialog(loaded);
  const type = about.data?.type ?? "none";
  const collection = COLLECTIONS[type];
  const head = encodingOf(keyspace.name) === "ring" ? RING_HEAD_SIZE : 0;
  const amount = (n: number) =>
    collection ? plural(n, ...collection.unit) : size(Math.max(0, n - head));
  const hasTtl = keyspace.engine === "raft" || (type === "string" && !keyspace.siblings);
  const box = useRef<HTMLDivElement>(null);
  const wasDeletedHere = useRef(false);
  // The button that had the focus goes with the key.
  useEffect(() => {
    if (!wasDeletedHere.current || type !== "none" || dialog !== undefined) return;
    wasDeletedHere.current = false;
    box.current?.focus();
  }, [type, dialog]);
  const close = () => setDialog(undefined);
  const sameValue = useRef<Condition | undefined>(undefined);
  const actions = scope.mayWrite && type !== "none" && (
    <div class="buttons">
      {hasTtl && <Button onClick={() => setDialog("ttl")}>Set TTL</Button>}
      <Button kind="danger" onClick={() => setDialog("delete")}>
        Delete key
      </Button>
    </div>
  );
  return (
    <div class="stack detail" ref={box} tabIndex={-1}>
      <a class="back" href={href("keys", scope.place)}>
        ← All keys
      </a>
      <Card title={<Data of={keyName(keyspace.name, name)} limit={1000} />} aside={actions}>
        <Await of={about}>
          {({ ttlMs, length }) =>
            type === "none" ? (
              <Empty title="This key does not exist">
                It was deleted, has expired, or was never written.
              </Empty>
            ) : (
              <>
                <Facts
                  of={{
                    Type: type,
                    Size: optional(length, amount),
                    TTL: optional(ttlMs, (ms) => (ms < 0 ? "no expiry" : duration(ms))),
                  }}
                />
                {collection ? (
                  <Elements
                    key={type}
                    scope={scope}
                    name={name}
                    collection={collection}
                    length={length}
                  />
                ) : (
                  <StringValue
                    scope={scope}
                    name={name}
                    length={length ?? 0}
                    onShown={(shown) => {
                      sameValue.current = shown;
                    }}
                  />
                )}
              </>
            )
          }
        </Await>
      </Card>
      <Copies {...props} />
      {dialog === "ttl" && about.data && (
        <TtlDialog scope={scope} name={name} about={about.data} onClose={close} />
      )}
      {dialog === "delete" && about.data && (
        <DeleteDialog
          scope={scope}
          name={name}
          about={about.data}
          amount={about.data.length === undefined ? undefined : amount(about.data.length)}
          sameValue={sameValue.current}
          onDeleted={() => {
            wasDeletedHere.current = true;
          }}
          onClose={close}
        />
      )}
    </div>
  );
}
