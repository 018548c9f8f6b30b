// The dialog that creates a key of any type.

import { useState } from "preact/hooks";
import type { Bytes } from "../../api/bytes";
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
  const create = async ([key = "", ...values]: Bytes[]) => {
    const command = collection?.add(key, values) ?? [
      "SET",
      key,
      ...values,
      ...(keyspace.engine === "raft" ? ["NX"] : []),
    ];
    const isCreated = await writeIf(
      { scope: props.scope, name: key },
      [[["EXISTS", key], 0]],
      [command],
    );
    if (!isCreated) throw new Error("A key of that name exists already.");
    props.onCreated(key);
  };
  return (
    <Editor
      title="New key"
      action="Create"
      labels={["Key", ...(collection?.inputs ?? ["Value"])]}
      onSubmit={create}
      onClose={props.onClose}
    >
      <Select label="Type" value={type} options={TYPES[keyspace.engine]} onChange={setType} />
    </Editor>
  );
}
