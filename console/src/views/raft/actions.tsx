// What a user can do to the selected node: write through it, and in the lab make it fail.

import { useRef, useState } from "preact/hooks";
import { runCommand } from "../../api/commands";
import { request } from "../../api/http";
import type { Shard, Trace } from "../../api/types";
import type { Member } from "../../state/cluster";
import type { LabControl } from "../../state/lab";
import { useAction } from "../../state/poll";
import { nodeName, nodeNames } from "../../state/terms";
import { Button, Data, Failure } from "../../ui/widgets";
import { explainError } from "../lab/errors";
import { entryText } from "./sentences";
import { findKey } from "./shard_key";
import { type OrderedTimeout, timeoutSentence } from "./timeouts";

const KEY = "raft-demo";

let lastValue = 0;

export function Actions(props: {
  member: Member;
  shard: Shard;
  base: string;
  lab: LabControl;
  mayWrite: boolean;
  isLeader: boolean;
  /** The nodes that Time out acts on. */
  timed: number[];
  traces: Map<number, Trace>;
  onUse: () => void;
}) {
  const { member, shard, lab } = props;
  const { busy, error, run } = useAction();
  const [written, setWritten] = useState("");
  const [ordered, setOrdered] = useState<OrderedTimeout>();
  const key = useRef<string | undefined>(undefined);
  const process = lab.processOf(member.number);
  const keyspace = props.mayWrite ? shard.keyspace : null;
  const write = (cutsOff: boolean) =>
    run(async () => {
      if (keyspace === null) return;
      setWritten("");
      setOrdered(undefined);
      key.current ??= await findKey(props.base, keyspace, shard.id, KEY);
      if (cutsOff) {
        props.onUse();
        await lab.post(`/nodes/${process?.number}/isolate`);
        await request(member.base, "/livez"); // A node closes its links at the end of a turn.
      }
      const command = ["RPUSH", key.current, `v${++lastValue}`];
      await runCommand({ base: member.base, keyspace }, ...command);
      setWritten(entryText({ index: 0, term: 0, command: command.join(" ") }, keyspace));
    });
  const timeOut = () =>
    lab.run(async () => {
      props.onUse();
      const { faults } = await lab.post(`/nodes/${lab.processList(props.timed)}/timeout`);
      setOrdered({ nodes: props.timed, atUs: faults.at(-1)?.at_us ?? 0 });
    });
  const fault = (action: string, text: string, isPossible = true) => (
    <Button
      kind={action === "kill" ? "danger" : undefined}
      label={`${text} ${nodeName(member.number)}`}
      disabled={!isPossible}
      onClick={() => {
        props.onUse();
        setOrdered(undefined);
        void lab.act(`/nodes/${process?.number}/${action}`);
      }}
    >
      {text}
    </Button>
  );
  const failure = lab.error ?? error;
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
            <Button
              label={props.timed.length > 0 ? `Time out ${nodeNames(props.timed)}` : undefined}
              disabled={props.timed.length === 0}
              onClick={timeOut}
            >
              Time out
              {(props.isLeader || props.timed.length > 1) &&
                props.timed.length > 0 &&
                ` ${nodeNames(props.timed)}`}
            </Button>
            {keyspace !== null && (
              <Button disabled={busy || !props.isLeader} onClick={() => write(true)}>
                Cut off and write
              </Button>
            )}
          </>
        )}
      </div>
      <Failure error={failure && explainError(failure)} />
      <p class="muted small" role="status">
        {ordered ? (
          timeoutSentence(props.traces, ordered)
        ) : busy ? (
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
