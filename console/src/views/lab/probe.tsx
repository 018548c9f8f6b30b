// One key, written through any node and read through all of them at every level.

import { useState } from "preact/hooks";
import { READ_LEVELS } from "../../api/commands";
import { ApiError, request } from "../../api/http";
import type { Engine } from "../../api/types";
import type { Member } from "../../state/cluster";
import { useAction, useLoadEach } from "../../state/poll";
import { href } from "../../state/route";
import { Store, useStore } from "../../state/store";
import { nodeTitle } from "../../state/terms";
import { duration } from "../../ui/format";
import {
  Badge,
  Button,
  Card,
  Data,
  Failure,
  Form,
  Notice,
  Select,
  Table,
  TextField,
} from "../../ui/widgets";
import { explainError } from "./errors";
import { keyPath, LAB_KEYSPACES, PROBE_KEY, WRITE_LEVELS } from "./keyspaces";

interface Answer {
  value?: string | null; // null: there is no such key.
  version?: bigint;
  error?: ApiError;
  ms: number;
}

/** The timestamp in a key's version. */
function versionOf(headers: Headers): bigint | undefined {
  const digits = headers.get("Quorate-Version")?.match(/^\d+/)?.[0];
  return digits === undefined ? undefined : BigInt(digits);
}

/** `token` is that of the last write, which a causal read must see. */
async function read(node: Member, engine: Engine, level: string, token: string): Promise<Answer> {
  const began = performance.now();
  const headers = level === "causal" ? { "Quorate-Token": token } : undefined;
  try {
    const answer = await request(node.base, keyPath(engine, PROBE_KEY, level), { headers });
    return {
      value: answer.text,
      version: versionOf(answer.headers),
      ms: performance.now() - began,
    };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return {
      ...(error.status === 404 ? { value: null } : { error }),
      ms: performance.now() - began,
    };
  }
}

function Result({ answer, written }: { answer?: Answer; written?: bigint }) {
  if (!answer) return <span class="muted">…</span>;
  const { value, version, error, ms } = answer;
  if (error) {
    return (
      <span title={explainError(error.message)}>
        <Badge tone="bad">{error.status === 0 ? "no answer" : "refused"}</Badge>
      </span>
    );
  }
  const isStale = written !== undefined && version !== undefined && version < written;
  return (
    <>
      {typeof value === "string" ? <Data of={value} limit={24} /> : <i class="muted">no key</i>}{" "}
      {isStale ? (
        <Badge tone="warn">stale</Badge>
      ) : (
        <span class="muted small">{duration(Math.ceil(ms))}</span>
      )}
    </>
  );
}

interface Write {
  value: string;
  node: number;
  version?: bigint;
  token: string;
  at: number;
}

/** The last write to each engine. Its causal token outlives the view. */
const lastWrites = new Store<Partial<Record<Engine, Write>>>({});

function Reads(props: { nodes: Member[]; cutOff: number[]; engine: Engine; last?: Write }) {
  const { nodes, engine, last } = props;
  const levels = READ_LEVELS[engine];
  // Weakest first: a strong read repairs the replicas, which would hide what a weak one finds.
  const readAll = async (node: Member) => {
    const answers: Record<string, Answer> = {};
    for (const level of levels.toReversed()) {
      answers[level] = await read(node, engine, level, last?.token ?? "");
    }
    return answers;
  };
  const answers = useLoadEach(nodes, `${engine} ${last?.at}`, readAll, 1000);
  return (
    <Table label="Reads by node and level" head={["Read through", ...levels]}>
      {nodes.map(({ number }) => (
        <tr key={number}>
          <th scope="row">
            {nodeTitle(number)}{" "}
            {props.cutOff.includes(number) && <Badge tone="warn">cut off</Badge>}
          </th>
          {levels.map((level) => (
            <td key={level}>
              <Result answer={answers[number]?.data?.[level]} written={last?.version} />
            </td>
          ))}
        </tr>
      ))}
    </Table>
  );
}

export function Probe({ nodes, cutOff }: { nodes: Member[]; cutOff: number[] }) {
  const [engine, setEngine] = useState<Engine>("raft");
  const [chosenLevel, setLevel] = useState("");
  const [through, setThrough] = useState("");
  const [value, setValue] = useState("banana");
  const writes = useStore(lastWrites);
  const { busy, error, run } = useAction();
  const levels = WRITE_LEVELS[engine];
  const level = levels.includes(chosenLevel) ? chosenLevel : levels[0];
  const node = nodes.find(({ number }) => String(number) === through) ?? nodes[0];
  const last = writes[engine];
  const write = async () => {
    if (!node) return;
    const { headers } = await request(node.base, keyPath(engine, PROBE_KEY, level), {
      method: "PUT",
      body: value,
      headers: { "Quorate-Token": "" },
    });
    const token = headers.get("Quorate-Token") ?? "";
    lastWrites.update({
      [engine]: { value, version: versionOf(headers), node: node.number, token, at: Date.now() },
    });
  };
  return (
    <Card
      title="One key at every level"
      class="probe"
      aside={
        <a href={href("keys", { keyspace: LAB_KEYSPACES[engine], key: PROBE_KEY })}>Open the key</a>
      }
    >
      <Form class="toolbar" onSubmit={() => run(write)}>
        <Select
          label="Engine"
          value={engine}
          options={Object.keys(LAB_KEYSPACES)}
          onChange={(name) => setEngine(name as Engine)}
        />
        <Select
          label="Through"
          value={String(node?.number)}
          options={nodes.map(({ number }) => [String(number), nodeTitle(number)])}
          onChange={setThrough}
        />
        <Select label="Level" value={level} options={levels} onChange={setLevel} />
        <TextField label="Value" value={value} onInput={setValue} />
        <Button submits kind="primary" disabled={busy || !node}>
          Write
        </Button>
      </Form>
      <Failure error={error && explainError(error)} />
      {last && error === undefined && !busy && (
        <Notice tone="plain">
          {nodeTitle(last.node)} acknowledged <Data of={last.value} limit={40} />.
        </Notice>
      )}
      {last === undefined && (
        <p class="muted small">
          Write a value, cut a node off, and write another on each side. Then heal the partition.
        </p>
      )}
      <Reads nodes={nodes} cutOff={cutOff} engine={engine} last={last} />
    </Card>
  );
}
