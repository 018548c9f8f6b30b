// One key: its type, size and TTL, its value, and its replicas.

import { useEffect, useRef, useState } from "preact/hooks";
import type { Bytes } from "../../api/bytes";
import { runCommand, tryCommands } from "../../api/commands";
import { RING_HEAD_SIZE } from "../../api/ring";
import type { Member } from "../../state/cluster";
import { useLoad } from "../../state/poll";
import { href } from "../../state/route";
import { encodingOf, keyName } from "../../state/terms";
import { Dialog } from "../../ui/dialog";
import { duration, optional, plural, size } from "../../ui/format";
import { Await, Button, Card, Data, Empty, Facts, TextField } from "../../ui/widgets";
import { CHANGED, readNewest } from "./conditional";
import type { KeyProps } from "./context";
import { Copies } from "./copies";
import { Elements } from "./elements";
import { StringValue } from "./string_value";
import { COLLECTIONS } from "./types";

async function describe({ scope, name }: KeyProps) {
  const type = await runCommand<string>(scope.reads, "TYPE", name);
  const lengthCommand = COLLECTIONS[type]?.lengthCommand ?? "STRLEN";
  const [ttl, length] = await tryCommands(scope.reads, [
    ["PTTL", name],
    [lengthCommand, name],
  ]);
  return {
    type,
    ttlMs: typeof ttl === "number" ? ttl : undefined,
    length: typeof length === "number" ? length : undefined,
  };
}

/** A leaderless keyspace has no EXPIRE: a string is written again, with the new time. */
async function setTtl({ scope, name }: KeyProps, text: string): Promise<void> {
  const ms = Math.round(Number(text) * 1000);
  const expires = text.trim() !== "";
  if (expires && !(ms > 0 && Number.isSafeInteger(ms))) {
    throw new Error("The TTL must be a positive number of seconds, or empty.");
  }
  if (scope.keyspace.engine === "raft") {
    const command = expires ? ["PEXPIRE", name, ms] : ["PERSIST", name];
    const isSet = await runCommand<number>(scope.writes, ...command);
    // PERSIST also answers 0 for a key that has no TTL.
    if (!isSet && (expires || !(await readNewest<number>(scope, "EXISTS", name)))) {
      throw new Error(CHANGED);
    }
  } else {
    const value = await readNewest<Bytes | null>(scope, "GET", name);
    if (value === null) throw new Error(CHANGED);
    await runCommand(scope.writes, "SET", name, value, ...(expires ? ["PX", ms] : []));
  }
  scope.refresh();
}

function TtlDialog(props: KeyProps & { ttlMs: number; onClose: () => void }) {
  const [text, setText] = useState(props.ttlMs < 0 ? "" : String(Math.ceil(props.ttlMs / 1000)));
  return (
    <Dialog
      title="Time to live"
      action="Save"
      onClose={props.onClose}
      onSubmit={() => setTtl(props, text)}
    >
      <TextField label="Seconds from now; empty for no expiry" value={text} onInput={setText} />
    </Dialog>
  );
}

export function Detail(props: KeyProps & { members: Member[] }) {
  const { scope, name } = props;
  const { keyspace, reads } = scope;
  const [dialog, setDialog] = useState<"ttl" | "delete">();
  const about = useLoad("key", () => describe(props), {
    revision: `${scope.revision} ${reads.base} ${reads.level}`,
    intervalMs: 5000,
  });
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
  const remove = async () => {
    await runCommand(scope.writes, "DEL", name);
    wasDeletedHere.current = true;
    scope.refresh();
  };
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
                  <StringValue scope={scope} name={name} length={length ?? 0} />
                )}
              </>
            )
          }
        </Await>
      </Card>
      <Copies {...props} />
      {dialog === "ttl" && (
        <TtlDialog scope={scope} name={name} ttlMs={about.data?.ttlMs ?? -1} onClose={close} />
      )}
      {dialog === "delete" && (
        <Dialog
          title="Delete this key?"
          action="Delete"
          isDangerous
          onClose={close}
          onSubmit={remove}
        >
          <p>
            <Data of={name} />
            {about.data?.length !== undefined && ` (${amount(about.data.length)})`} will be deleted
            from keyspace {keyspace.name}. This cannot be undone.
          </p>
        </Dialog>
      )}
    </div>
  );
}
