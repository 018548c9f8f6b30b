// The dialog that creates a key of any type.

import { useState } from "preact/hooks";
import type { Bytes } from "../../api/bytes";
import { Conflict } from "../../ui/dialog";
import { Select } from "../../ui/widgets";
import { writeIf } from "./conditional";
import type { Scope } from "./context";
import { Editor } from "./editor";
import { COLLECTIONS, TYPES } from "./types";

export function NewKey(props: {
  scope: Scope;
  onCreated: (key: Bytes) => void;
  onClose: () => void;
}) {
  const { keyspace } = props.scope;
  const [type, setType] = useState("string");
  const collection = COLLECTIONS[type];
  const create = async ([key = "", ...values]: Bytes[], requestId: string) => {
    const command = collection?.add(key, values) ?? [
      "SET",
      key,
      ...values,
      ...(keyspace.engine === "raft" ? ["NX"] : []),
    ];
    const isCreated = await writeIf(
      { scope: props.scope, name: key },
      requestId,
      [[["EXISTS", key], 0]],
      [command],
    );
    if (!isCreated) throw new Conflict("A key of that name exists already.");
    props.onCreated(key);
  };
  return (
    <Editor
      title={`New key in ${keyspace.name}`}
      action="Create"
      labels={["Key", ...(collection?.inputs ?? ["Value"])]}
      onSubmit={create}
      onClose={props.onClose}
    >
      <Select label="Type" value={type} options={TYPES[keyspace.engine]} onChange={setType} />
    </Editor>
  );
}
