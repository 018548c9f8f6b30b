// The elements of a list, hash, set, sorted set or stream, a page at a time.

import { Fragment } from "preact";
import { useMemo, useState } from "preact/hooks";
import { type Bytes, display, fromPercent, toPercent } from "../../api/bytes";
import { type Command, type Reply, runCommand } from "../../api/commands";
import { useLoad } from "../../state/poll";
import { Dialog } from "../../ui/dialog";
import { indentJson } from "../../ui/json";
import { Await, Button, Data, Empty, Form, Pager, Table, TextField } from "../../ui/widgets";
import { CHANGED, type Condition, useWrite } from "./conditional";
import type { KeyProps } from "./context";
import { Editor } from "./editor";
import { patternOf } from "./prefixes";
import { parseSearch } from "./search_text";
import { type Collection, findRows, PAGE_SIZE, type Row } from "./types";

const CELL_LIMIT = 300;

type Change = { kind: "add" } | { kind: "edit" | "remove"; row: Row };

/** A long value is cut and JSON is shown as stored, until the cell is opened. */
function Cell({ of }: { of: Bytes }) {
  const [isOpen, setIsOpen] = useState(false);
  const json = useMemo(() => (typeof of === "string" ? indentJson(of) : undefined), [of]);
  const [opens, closes] = json === undefined ? ["More", "Less"] : ["Format JSON", "Show as stored"];
  return (
    <>
      {isOpen && json !== undefined ? (
        <pre>{display(json, true)}</pre>
      ) : (
        <Data of={of} limit={isOpen ? Number.POSITIVE_INFINITY : CELL_LIMIT} />
      )}{" "}
      {(json !== undefined || display(of).length > CELL_LIMIT) && (
        <Button kind="quiet" onClick={() => setIsOpen(!isOpen)}>
          {isOpen ? closes : opens}
        </Button>
      )}
    </>
  );
}

/** One value, or the fields and values of a stream's entry. */
function Values({ of }: { of: Bytes[] }) {
  return of.map((value, i) => (
    // biome-ignore lint/suspicious/noArrayIndexKey: the fields of an entry never change.
    <Fragment key={i}>
      {i > 0 && (i % 2 === 1 ? <span class="muted">= </span> : <br />)}
      <Cell of={value} />
    </Fragment>
  ));
}

function shownValues(collection: Collection, row: Row): Bytes[] {
  return row.slice(1).map((value) => collection.show?.(value) ?? value);
}

/** The key still exists, and the row has the value that was shown. */
function conditionsOf(key: Bytes, collection: Collection, row: Row): Condition[] {
  return collection.check ? [[collection.check(key, row), row[1] ?? ""]] : [[["EXISTS", key], 1]];
}

/** The key still exists, and has no row that the new one would replace. */
function conditionsToAdd(key: Bytes, collection: Collection, [name = ""]: Bytes[]): Condition[] {
  const read = collection.addReplaces && collection.check?.(key, [name]);
  return [[["EXISTS", key], 1], ...(read ? [[read, null] satisfies Condition] : [])];
}

function ChangeDialog(
  props: KeyProps & { collection: Collection; change: Change; onClose: () => void },
) {
  const { scope, name, collection, change, onClose } = props;
  const [unit] = collection.unit;
  const { write, label } = useWrite(props);
  const add = (values: Bytes[], requestId: string) =>
    write(
      requestId,
      conditionsToAdd(name, collection, values),
      [collection.add(name, values)],
      collection.addReplaces
        ? `This ${unit} exists already, or the key is gone. Nothing was done.`
        : CHANGED,
    );
  if (change.kind === "add") {
    return (
      <Editor
        title={`Add ${unit}`}
        action={label("Add")}
        labels={collection.inputs}
        onClose={onClose}
        onSubmit={add}
      />
    );
  }
  const { row } = change;
  const apply = (requestId: string, commands: Command[]) =>
    write(requestId, conditionsOf(name, collection, row), commands);
  const subject = (
    <p>
      {collection.columns[0]} <Data of={row[0]} />
    </p>
  );
  const { update } = collection;
  if (change.kind === "edit" && update) {
    return (
      <Editor
        title={`Edit ${unit}`}
        action={label("Save")}
        labels={collection.columns.slice(1)}
        initial={shownValues(collection, row)[0]}
        onClose={onClose}
        onSubmit={async ([value = ""], id) =>
          apply(id, [await update(name, row, value, scope.checks)])
        }
      >
        {subject}
      </Editor>
    );
  }
  return (
    <Dialog
      title={`Remove this ${unit}?`}
      action={label("Remove")}
      isDangerous
      onClose={onClose}
      onSubmit={(requestId) => apply(requestId, collection.remove(name, row))}
    >
      {subject}
      <p>
        It will be removed from <Data of={name} /> in keyspace {props.scope.keyspace.name}.
      </p>
    </Dialog>
  );
}

export function Elements(props: KeyProps & { collection: Collection; length?: number }) {
  const { scope, name, collection } = props;
  const [cursors, setCursors] = useState<string[]>([]); // Of the pages after the first.
  const [change, setChange] = useState<Change>();
  const cursor = cursors.at(-1) ?? "0";
  const [typed, setTyped] = useState("");
  const [pattern, setPattern] = useState<string>(); // Percent-encoded.
  const find = () => {
    const { prefix, match } = parseSearch(typed);
    setPattern(prefix === undefined ? match : patternOf(prefix));
    setCursors([]);
  };
  const isLarge = (props.length ?? 0) > PAGE_SIZE || pattern !== undefined;
  const page = useLoad(
    `elements ${pattern}`,
    async () => ({
      cursor,
      ...(pattern === undefined
        ? collection.parse(
            await runCommand<Reply[]>(scope.reads, ...collection.read(name, cursor)),
            cursor,
          )
        : await findRows(scope.reads, collection, name, fromPercent(pattern), cursor)),
    }),
    {
      revision: `${cursor} ${props.length} ${scope.revision} ${scope.reads.base} ${scope.reads.level}`,
      intervalMs: pattern === undefined ? 5000 : 0,
    },
  );
  const next = page.data?.next;
  const action = (kind: "edit" | "remove", text: string, row: Row) => (
    <Button
      kind="quiet"
      label={`${text} ${display(row[0]).slice(0, 60)}`}
      onClick={() => setChange({ kind, row })}
    >
      {text}
    </Button>
  );
  return (
    <>
      {collection.scanCommand && isLarge && (
        <Form class="toolbar" onSubmit={find}>
          <TextField
            label={`Find ${collection.unit[1]}`}
            value={typed}
            placeholder="prefix or pattern"
            onInput={setTyped}
          />
          <Button submits>Find</Button>
        </Form>
      )}
      <Await of={page}>
        {({ rows }) =>
          rows.length === 0 ? (
            <Empty title={`No ${collection.unit[1]} on this page`}>
              {pattern !== undefined && next !== undefined && "Next searches further."}
            </Empty>
          ) : (
            <div class="elements">
              <Table
                label="Elements"
                head={[...collection.columns, ...(scope.mayWrite ? ["Actions"] : [])]}
              >
                {rows.map((row) => (
                  <tr key={toPercent(row[0])}>
                    <td>
                      <Cell of={row[0]} />
                    </td>
                    {row.length > 1 && (
                      <td>
                        <Values of={shownValues(collection, row)} />
                      </td>
                    )}
                    {scope.mayWrite && (
                      <td class="actions">
                        {collection.update && action("edit", "Edit", row)}
                        {action("remove", "Remove", row)}
                      </td>
                    )}
                  </tr>
                ))}
              </Table>
            </div>
          )
        }
      </Await>
      <div class="buttons">
        {scope.mayWrite && (
          <Button onClick={() => setChange({ kind: "add" })}>Add {collection.unit[0]}</Button>
        )}
        {(cursors.length > 0 || next !== undefined) && (
          <Pager
            text={`Page ${cursors.length + 1}`}
            previous={cursors.length > 0 ? () => setCursors(cursors.slice(0, -1)) : undefined}
            next={
              next !== undefined && page.data?.cursor === cursor
                ? () => setCursors([...cursors, next])
                : undefined
            }
          />
        )}
      </div>
      {change && <ChangeDialog {...props} change={change} onClose={() => setChange(undefined)} />}
    </>
  );
}
