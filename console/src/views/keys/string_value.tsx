// A string: read in pages, edited as a whole.

import { useState } from "preact/hooks";
import { type Bytes, display, needsEscapes, sliceAtCharacters } from "../../api/bytes";
import { runCommand } from "../../api/commands";
import { useAction, useLoad } from "../../state/poll";
import { clientValue } from "../../state/terms";
import { count, size } from "../../ui/format";
import { indentJson } from "../../ui/json";
import { Await, Button, Failure, Pager, Scroll } from "../../ui/widgets";
import { type Condition, readNewest, useWrite } from "./conditional";
import type { KeyProps } from "./context";
import { Editor } from "./editor";

const PAGE_BYTES = 16 * 1024;
const EDIT_BYTES_MAX = 1024 * 1024;

/** What an edit starts from. `context` names the siblings that it replaces. */
interface Original {
  value: Bytes;
  context?: Bytes;
}

async function readSiblings({ scope, name }: KeyProps) {
  const reply = await runCommand<(Bytes | Bytes[])[]>(scope.reads, "Q.SIBLINGS", name);
  const [context = "", ...values] = reply.flat();
  return { context, values };
}

async function readOriginal(props: KeyProps): Promise<Original> {
  if (props.scope.keyspace.siblings) {
    const { context, values } = await readSiblings(props);
    return { context, value: values[0] ?? "" };
  }
  return { value: (await runCommand<Bytes | null>(props.scope.reads, "GET", props.name)) ?? "" };
}

/** The edit keeps the TTL. */
function ValueEditor(props: KeyProps & { original: Original; onClose: () => void }) {
  const { scope, name, original } = props;
  const { write, label } = useWrite(props);
  const save = async ([value = ""]: Bytes[], requestId: string) => {
    if (original.context !== undefined) {
      const replace = ["Q.REPLACE", name, original.context, value];
      return write(requestId, [[["EXISTS", name], 1]], [replace]);
    }
    const isRaft = scope.keyspace.engine === "raft";
    const ttlMs = isRaft ? 0 : await readNewest<number>(scope, "PTTL", name);
    const set = ["SET", name, value, ...(isRaft ? ["KEEPTTL"] : ttlMs > 0 ? ["PX", ttlMs] : [])];
    return write(requestId, [[["GET", name], original.value]], [set]);
  };
  return (
    <Editor
      title="Edit value"
      action={label("Save")}
      labels={["Value"]}
      initial={original.value}
      onSubmit={save}
      onClose={props.onClose}
    />
  );
}

function Value({ of, label }: { of: Bytes; label: string }) {
  return (
    <div class="value-box">
      <Scroll label={label}>
        <pre>{of === "" ? <i class="muted">empty</i> : display(of, true)}</pre>
      </Scroll>
    </div>
  );
}

/** `onShown` gets the condition that the bytes on the screen are still there. */
export function StringValue(
  props: KeyProps & { length: number; onShown: (shown: Condition) => void },
) {
  const { scope, name, length } = props;
  const { siblings } = scope.keyspace;
  const pageCount = siblings ? 1 : Math.max(1, Math.ceil(length / PAGE_BYTES));
  const [wanted, setPage] = useState(0);
  const page = Math.min(wanted, pageCount - 1);
  const [original, setOriginal] = useState<Original>();
  const [isRaw, setIsRaw] = useState(false);
  const opening = useAction();
  const first = page * PAGE_BYTES;
  const loaded = useLoad(
    "value",
    async () => {
      if (siblings) return (await readSiblings(props)).values;
      const read = ["GETRANGE", name, first, first + PAGE_BYTES + 2]; // A character may go on.
      const value = await runCommand<Bytes>(scope.reads, ...read);
      props.onShown([read, value]);
      return [sliceAtCharacters(value, page > 0, PAGE_BYTES)];
    },
    {
      revision: `${page} ${length} ${scope.revision} ${scope.reads.base} ${scope.reads.level}`,
      intervalMs: 5000,
    },
  );
  const stored = (loaded.data ?? []).map((value) =>
    page === 0 ? clientValue(scope.keyspace.name, value) : value,
  );
  const indented = stored.map((value) => (typeof value === "string" && indentJson(value)) || value);
  const isJson = indented.some((value, i) => value !== stored[i]);
  const values = isRaw ? stored : indented;
  return (
    <>
      <Await of={loaded}>
        {() =>
          values.map((value, i) => (
            // biome-ignore lint/suspicious/noArrayIndexKey: siblings may be equal.
            <Value key={i} of={value} label={i === 0 ? "Value" : `Sibling ${i + 1}`} />
          ))
        }
      </Await>
      <Failure error={opening.error} />
      <div class="buttons">
        {scope.mayWrite && (
          <Button
            disabled={length > EDIT_BYTES_MAX}
            onClick={() => opening.run(async () => setOriginal(await readOriginal(props)))}
          >
            Edit value
          </Button>
        )}
        {isJson && (
          <Button onClick={() => setIsRaw(!isRaw)}>
            {isRaw ? "Format JSON" : "Show as stored"}
          </Button>
        )}
        <span class="muted small">
          {scope.mayWrite &&
            length > EDIT_BYTES_MAX &&
            `Values over ${size(EDIT_BYTES_MAX)} cannot be edited here. `}
          {values.length > 1 &&
            `${values.length} siblings, newest first; an edit replaces them all. `}
          {values.some((value) => needsEscapes(value, true)) &&
            "Bytes that are not visible text are shown as \\xNN."}
        </span>
        {pageCount > 1 && (
          <Pager
            text={`Bytes ${count(first + 1)}–${count(Math.min(first + PAGE_BYTES, length))}`}
            previous={page > 0 ? () => setPage(page - 1) : undefined}
            next={page + 1 < pageCount ? () => setPage(page + 1) : undefined}
          />
        )}
      </div>
      {original && (
        <ValueEditor {...props} original={original} onClose={() => setOriginal(undefined)} />
      )}
    </>
  );
}
