// The dialog that creates a key of any type.

import { useState } from "preact/hooks";
import type { Bytes } from "../../api/bytes";
import { runCommand } from "../../api/commands";
import { Select } from "../../ui/widgets";
import type { Scope } from "./context";
import { Editor } from "./editor";
import { COLLECTIONS, TYPES } from "./types";

export function NewKey(props: {
  scope: Scope;
  onCreated: (key: Bytes) => void;
  onClose: () => void;
}) {
  const { keyspace, writes } = props.scope;
  const [type, setType] = useState("string");
  const collection = COLLECTIONS[type];
  const create = async ([key = "", ...values]: Bytes[]) => {
    const command = collection?.add(key, values) ?? [
      "SET",
      key,
      ...values,
      ...(keyspace.engine === "raft" ? ["NX"] : []),
    ];
    const isCreated =
      (await runCommand(writes, "EXISTS", key)) === 0 &&
      (await runCommand(writes, ...command)) !== null;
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
