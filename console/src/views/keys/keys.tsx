// The key browser: a search on the left, the selected key on the right.

import { useRef, useState } from "preact/hooks";
import { fromPercent, toPercent } from "../../api/bytes";
import { READ_LEVELS } from "../../api/commands";
import { navigate } from "../../state/route";
import { encodingOf, storedKey } from "../../state/terms";
import { Badge, Button, Empty, Select } from "../../ui/widgets";
import type { ViewProps } from "../view";
import type { Scope } from "./context";
import { Copies } from "./copies";
import { Detail } from "./detail";
import { NewKey } from "./new_key";
import { Search } from "./search";

export function Keys({ session, members, base, params }: Omit<ViewProps, "status">) {
  const [revision, setRevision] = useState(0);
  const [searches, setSearches] = useState(0);
  const [chosenLevel, setLevel] = useState("");
  const [isCreating, setIsCreating] = useState(false);
  const browser = useRef<HTMLDivElement>(null);
  const chosen = params.keyspace;
  if (chosen === undefined) {
    return <Empty title="No keyspaces">User {session.user} can use none.</Empty>;
  }
  const keyspace = session.keyspaces.find(({ name }) => name === chosen);
  const selector = (
    <Select
      label="Keyspace"
      value={chosen}
      options={[...new Set([...session.keyspaces.map(({ name }) => name), chosen])]}
      onChange={(next) => navigate("keys", { keyspace: next })}
    />
  );
  if (!keyspace) {
    return (
      <>
        <div class="toolbar">{selector}</div>
        <Empty title="No such keyspace">
          User {session.user} has no keyspace {chosen}. Choose another.
        </Empty>
      </>
    );
  }
  const levels = READ_LEVELS[keyspace.engine];
  // Any stronger read of a leaderless key may repair its replicas.
  const gentlest =
    keyspace.engine === "leaderless" && (keyspace.floor ?? "one") === "one" ? "one" : "";
  const level = levels.includes(chosenLevel) ? chosenLevel : gentlest;
  // The ring's records have times that only its own clients keep in order.
  const mayWrite = session.write && encodingOf(keyspace.name) !== "ring";
  const scope: Scope = {
    keyspace,
    place: { keyspace: keyspace.name, prefix: params.prefix, match: params.match },
    reads: { base, keyspace: keyspace.name, level },
    writes: { base, keyspace: keyspace.name },
    checks: { base, keyspace: keyspace.name, level: levels[0] },
    mayWrite,
    revision,
    refresh: () => setRevision((old) => old + 1),
  };
  const reload = () => {
    scope.refresh();
    setSearches(searches + 1);
  };
  const focusDetail = () => browser.current?.querySelector<HTMLElement>(".detail")?.focus();
  const selected = params.key;
  const name = selected === undefined ? undefined : storedKey(keyspace.name, fromPercent(selected));
  if (keyspace.engine === "leaderless" && level === "") {
    return (
      <>
        <div class="toolbar">{selector}</div>
        <Empty title="Reads of this keyspace may repair its replicas">
          <p>To compare a key's replicas without a read, open it from Topology.</p>
          <Button onClick={() => setLevel(keyspace.floor ?? "")}>
            Read at level {keyspace.floor}
          </Button>
        </Empty>
        {name !== undefined && (
          <Copies
            key={`${keyspace.name} ${selected}`}
            scope={scope}
            name={name}
            members={members}
          />
        )}
      </>
    );
  }
  return (
    <>
      <div class="toolbar">
        {selector}
        <Select
          label="Read level"
          value={level}
          options={keyspace.engine === "raft" ? [["", "default"], ...levels] : levels}
          onChange={setLevel}
        />
        {keyspace.engine === "leaderless" && level !== "one" && (
          <Badge tone="warn">reads at this level may repair replicas</Badge>
        )}
        <div class="buttons end">
          {session.write && !mayWrite && <Badge>written by Thrift clients only</Badge>}
          {!session.write && <Badge>read-only user</Badge>}
          <Button onClick={reload}>Refresh</Button>
          {mayWrite && (
            <Button kind="primary" onClick={() => setIsCreating(true)}>
              New key
            </Button>
          )}
        </div>
      </div>
      <div class={name === undefined ? "browser" : "browser has-key"} ref={browser}>
        {name !== undefined && (
          <button type="button" class="skip" onClick={focusDetail}>
            Skip to the key
          </button>
        )}
        <Search
          key={keyspace.name}
          scope={scope}
          patterns={session.keys}
          selected={name === undefined ? undefined : toPercent(name)}
          searches={searches}
        />
        {name === undefined ? (
          <div class="card detail">
            <Empty title="No key is selected">
              Choose one to see its value and every replica's copy.
            </Empty>
          </div>
        ) : (
          <Detail
            key={`${keyspace.name} ${selected}`}
            scope={scope}
            name={name}
            members={members}
          />
        )}
      </div>
      {isCreating && (
        <NewKey
          scope={scope}
          onClose={() => setIsCreating(false)}
          onCreated={(key) => {
            reload();
            navigate("keys", { ...scope.place, key: toPercent(key) });
          }}
        />
      )}
    </>
  );
}
