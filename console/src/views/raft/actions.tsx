// What a user can do to the selected node: write through it, and in the lab make it fail.

import { useRef, useState } from "preact/hooks";
import { toPercent } from "../../api/bytes";
import { runCommand } from "../../api/commands";
import { keyspacePath, request, requestJson } from "../../api/http";
import type { KeyLocation, Placement, Shard } from "../../api/types";
import type { Member } from "../../state/cluster";
import type { LabControl } from "../../state/lab";
import { useAction } from "../../state/poll";
import { nodeName, translate } from "../../state/terms";
import { Button, Data, Failure } from "../../ui/widgets";

const KEY = "raft-demo";
const KEY_BATCH = 16;
const KEY_TRIES_MAX = 8192;

let lastValue = 0;

/** Finds a name for the demonstration's list that the server places in the shard. */
async function findKey(base: string, keyspace: string, shard: number): Promise<string> {
  const { ranges } = await requestJson<Placement>(base, keyspacePath(keyspace, "placement"));
  const prefix = ranges.find((range) => range.shard === shard)?.first_key;
  const fits = async (key: string) =>
    (await requestJson<KeyLocation>(base, keyspacePath(keyspace, `locate?for=${toPercent(key)}`)))
      .shard === shard;
  if (await fits(KEY)) return KEY;
  if (prefix !== undefined && (await fits(`${prefix} ${KEY}`))) return `${prefix} ${KEY}`;
  for (let first = 0; prefix === undefined && first < KEY_TRIES_MAX; first += KEY_BATCH) {
    const keys = Array.from({ length: KEY_BATCH }, (_, i) => `${KEY}:${first + i}`);
    const key = keys[(await Promise.all(keys.map(fits))).indexOf(true)];
    if (key !== undefined) return key;
  }
  throw new Error("no key was found for this shard; write one under Commands");
}

export function Actions(props: {
  member: Member;
  shard: Shard;
  base: string;
  lab: LabControl;
  mayWrite: boolean;
  isLeader: boolean;
  onUse: () => void;
}) {
  const { member, shard, lab } = props;
  const { busy, error, run } = useAction();
  const [written, setWritten] = useState("");
  const key = useRef<string | undefined>(undefined);
  const process = lab.processOf(member.number);
  const keyspace = props.mayWrite ? shard.keyspace : null;
  const write = (cutsOff: boolean) =>
    run(async () => {
      if (keyspace === null) return;
      setWritten("");
      key.current ??= await findKey(props.base, keyspace, shard.id);
      if (cutsOff) {
        props.onUse();
        await lab.post(`/nodes/${process?.number}/isolate`);
        await request(member.base, "/livez"); // A node closes its links at the end of a turn.
      }
      const command = ["RPUSH", key.current, `v${++lastValue}`];
      await runCommand({ base: member.base, keyspace }, ...command);
      setWritten(command.join(" "));
    });
  const fault = (action: string, text: string, isPossible = true) => (
    <Button
      kind={action === "kill" ? "danger" : undefined}
      label={`${text} ${nodeName(member.number)}`}
      disabled={!isPossible}
      onClick={() => {
        props.onUse();
        void lab.act(`/nodes/${process?.number}/${action}`);
      }}
    >
      {text}
    </Button>
  );
  const state = process?.state;
  return (
    <>
      <div class="buttons">
        {keyspace !== null && (
          <Button kind="primary" disabled={busy} onClick={() => write(false)}>
            Write
          </Button>
        )}
        {process && (
          <>
            {state === "running" || state === "paused"
              ? fault("kill", "Kill")
              : fault("restart", "Start")}
            {state === "paused"
              ? fault("resume", "Resume")
              : fault("pause", "Pause", state === "running")}
            {process.isolated ? fault("rejoin", "Rejoin") : fault("isolate", "Cut off")}
            {keyspace !== null && (
              <Button disabled={busy || !props.isLeader} onClick={() => write(true)}>
                Cut off and write
              </Button>
            )}
          </>
        )}
      </div>
      <Failure error={lab.error ?? (error && translate(error))} />
      <p class="muted small" role="status">
        {busy ? (
          "Writing…"
        ) : written ? (
          <>
            <Data of={written} /> is committed.
          </>
        ) : (
          keyspace !== null && !error && `Write appends to a list ${KEY} through this node.`
        )}
      </p>
    </>
  );
}
