// Every replica's copy of a key, side by side. Each node is asked for its own.

import { type Bytes, display, toPercent } from "../../api/bytes";
import { OWN_COPY_LEVEL, type Reply, runCommand } from "../../api/commands";
import { keyspacePath, requestJson } from "../../api/http";
import type { Inspection, KeyLocation } from "../../api/types";
import type { Member } from "../../state/cluster";
import { fresh, type Loaded, useLoad, useLoadEach } from "../../state/poll";
import { href } from "../../state/route";
import { capitalize, NONE, time } from "../../ui/format";
import { Badge, Card, Failure } from "../../ui/widgets";
import type { KeyProps } from "./context";
import { COLLECTIONS } from "./types";

const INTERVAL_MS = 2000;
const PREVIEW_BYTES = 200;
const PREVIEW_ROWS = 5;

/** What the node at `base` learns of all replicas within a second. */
async function inspect({ scope, name }: KeyProps, base: string | null): Promise<Inspection[]> {
  const path = `/v1/${encodeURIComponent(scope.keyspace.name)}/${toPercent(name)}`;
  if (name === "." || name === "..") throw new Error("a browser cannot name this key in a path");
  return (await requestJson<{ replicas: Inspection[] }>(base, `${path}?inspect=1&wait=1000`))
    .replicas;
}

async function preview({ scope, name }: KeyProps, base: string | null): Promise<string> {
  const target = {
    ...scope.reads,
    base,
    level: OWN_COPY_LEVEL[scope.keyspace.engine],
    timeoutMs: 3000,
  };
  const type = await runCommand<string>(target, "TYPE", name);
  const collection = COLLECTIONS[type];
  if (type === "none") return "";
  if (!collection) {
    const text = display(await runCommand<Bytes>(target, "GETRANGE", name, 0, PREVIEW_BYTES), true);
    return text.length > PREVIEW_BYTES ? `${text.slice(0, PREVIEW_BYTES)}…` : text;
  }
  const { rows } = collection.parse(
    await runCommand<Reply[]>(target, ...collection.read(name, "0")),
    "0",
  );
  const lines = rows
    .slice(0, PREVIEW_ROWS)
    .map((row) => row.map((cell) => display(cell).slice(0, 40)).join(": "));
  return lines.join("\n") + (rows.length > PREVIEW_ROWS ? "\n…" : "");
}

function Copy(props: {
  node: number;
  copy?: Inspection;
  value?: Loaded<string>;
  isNewest?: boolean;
}) {
  const { node, copy, value, isNewest } = props;
  return (
    <li>
      <div class="spread">
        <strong>Node {node}</strong>
        {copy === undefined ? (
          <Badge tone="bad">no answer</Badge>
        ) : isNewest === false ? (
          <Badge tone="warn">differs</Badge>
        ) : (
          <Badge>{copy.holds}</Badge>
        )}
      </div>
      {fresh(value) && <pre>{value?.data}</pre>}
      {value?.error !== undefined && <p class="muted small">{capitalize(value.error)}</p>}
      {copy && (
        <p class="muted small">
          {copy.written_ms ? `Written ${time(copy.written_ms)}` : "Holds nothing"}
          <br />
          Version <span class="data">{copy.version || NONE}</span>
        </p>
      )}
    </li>
  );
}

export function Copies(props: KeyProps & { members: Member[] }) {
  const { scope, name, members } = props;
  const options = { intervalMs: INTERVAL_MS, revision: `${scope.revision} ${scope.reads.base}` };
  const asked = useLoad("inspection", () => inspect(props, scope.reads.base), options);
  const location = useLoad(members.length > 0 ? "location" : null, () =>
    requestJson<KeyLocation>(
      scope.reads.base,
      keyspacePath(scope.keyspace.name, `locate?for=${toPercent(name)}`),
    ),
  );
  const replicas = asked.data?.map(({ node }) => node) ?? location.data?.replicas ?? [];
  const nodes = replicas.toSorted((a, b) => a - b);
  const holders = members.filter(({ number }) => nodes.includes(number));
  const values = useLoadEach(
    holders,
    `${scope.revision}`,
    ({ base }) => preview(props, base),
    INTERVAL_MS,
  );
  // A replica that the asked node cannot reach may still answer this browser.
  const heard = fresh(asked)?.filter(({ error }) => error === undefined) ?? [];
  const unheard = holders.filter(({ number }) => !heard.some(({ node }) => node === number));
  const others = useLoadEach(
    unheard,
    "inspection",
    ({ base }) => inspect(props, base),
    INTERVAL_MS,
  );
  const copies = nodes.map((node) =>
    [...heard, ...(fresh(others[node]) ?? [])].find(
      (one) => one.node === node && one.error === undefined,
    ),
  );
  const known = copies.flatMap((copy) => copy ?? []);
  const newest = known.toSorted((a, b) => (b.written_ms ?? 0) - (a.written_ms ?? 0))[0]?.version;
  const agree = known.every(({ version }) => version === newest);
  const shard = location.data?.shard;
  return (
    <Card
      title="Replicas"
      aside={
        <>
          {shard !== undefined && (
            <a href={href("raft", { shard: String(shard) })}>Shard {shard}</a>
          )}
          {known.length > 0 && (
            <Badge tone={agree && known.length === nodes.length ? "good" : "warn"}>
              {agree ? `${known.length} of ${nodes.length} agree` : "copies differ"}
            </Badge>
          )}
        </>
      }
    >
      <Failure error={asked.error} />
      <ul class="copies">
        {nodes.map((node, i) => (
          <Copy
            key={node}
            node={node}
            copy={copies[i]}
            value={values[node]}
            isNewest={copies[i]?.version === newest}
          />
        ))}
      </ul>
    </Card>
  );
}
