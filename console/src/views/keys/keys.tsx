// The key browser: a search on the left, the selected key on the right.

import { useRef, useState } from "preact/hooks";
import { fromPercent, toPercent } from "../../api/bytes";
import { READ_LEVELS } from "../../api/commands";
import { chooseKeyspace } from "../../state/keyspace";
import { navigate } from "../../state/route";
import { Badge, Button, Empty, Select } from "../../ui/widgets";
import type { ViewProps } from "../view";
import type { Scope } from "./context";
import { Detail } from "./detail";
import { NewKey } from "./new_key";
import { Search } from "./search";

export function Keys({ session, members, base, params }: Omit<ViewProps, "status">) {
  const [revision, setRevision] = useState(0);
  const [searches, setSearches] = useState(0);
  const [chosenLevel, setLevel] = useState("");
  const [isCreating, setIsCreating] = useState(false);
  const browser = useRef<HTMLDivElement>(null);
  const chosen = chooseKeyspace(session, params);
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
  const level = levels.includes(chosenLevel) ? chosenLevel : "";
  const scope: Scope = {
    keyspace,
    place: { keyspace: keyspace.name, prefix: params.prefix, match: params.match },
    reads: { base, keyspace: keyspace.name, level },
    writes: { base, keyspace: keyspace.name },
    checks: { base, keyspace: keyspace.name, level: levels[0] },
    mayWrite: session.write,
    revision,
    refresh: () => setRevision((old) => old + 1),
  };
  const reload = () => {
    scope.refresh();
    setSearches(searches + 1);
  };
  const focusDetail = () => browser.current?.querySelector<HTMLElement>(".detail")?.focus();
  const selected = params.key;
  const name = selected === undefined ? undefined : fromPercent(selected);
  return (
    <>
      <div class="toolbar">
        {selector}
        <Select
          label="Read level"
          value={level}
          options={[["", "default"], ...levels]}
          onChange={setLevel}
        />
        <div class="buttons end">
          {!session.write && <Badge>read-only user</Badge>}
          <Button onClick={reload}>Refresh</Button>
          {session.write && (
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
