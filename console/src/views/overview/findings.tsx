// What `quorate doctor` finds, from every node.

import { useState } from "preact/hooks";
import { requestJson } from "../../api/http";
import type { Finding } from "../../api/types";
import type { Member } from "../../state/cluster";
import { lookout, mayBeRunning } from "../../state/lookout";
import { type ByNode, useLoadEach } from "../../state/poll";
import { useStore } from "../../state/store";
import { nodeTitle, translate } from "../../state/terms";
import { capitalize, plural } from "../../ui/format";
import { Badge, Card, Check, Empty, usePages } from "../../ui/widgets";

const TONES = { wrong: "bad", note: "warn", fine: "good" } as const;
const ORDER = Object.keys(TONES);

/**
 * Every node also judges the whole cluster; that counts only of the node that is asked. Its advice on
 * zones takes the nodes that it misses for lost, so it is left out while they may be running.
 */
function collect(members: Member[], self: number, answers: ByNode<{ findings: Finding[] }>) {
  const isSound = (one: Finding) => one.check !== "zones" || mayBeRunning(members).length === 0;
  return members
    .flatMap(({ number, state }): Finding[] => {
      const { data, error } = answers[number] ?? {};
      if (error === undefined) {
        const isOwn = (one: Finding) => one.node !== null && one.check !== "peers";
        return data?.findings.filter((one) => number === self || isOwn(one)) ?? [];
      }
      return state === "unreachable" && !mayBeRunning(members).some((m) => m.number === number)
        ? [
            {
              node: number,
              check: "answers",
              result: "wrong",
              text: `${error}: start it, or look at its log`,
            },
          ]
        : [
            {
              node: number,
              check: "answers",
              result: "note",
              text: `${error}: check that this browser reaches that address and trusts its certificate`,
            },
          ];
    })
    .filter(isSound)
    .sort((a, b) => ORDER.indexOf(a.result) - ORDER.indexOf(b.result));
}

export function Findings(props: { members: Member[]; self: number; intervalMs: number }) {
  const [showsAll, setShowsAll] = useState(false);
  useStore(lookout);
  // When a node comes or goes, the findings from before are void.
  const states = props.members.map((member) => member.state).join();
  const ask = ({ base }: Member) =>
    requestJson<{ findings: Finding[] }>(base, "/v1/cluster/doctor");
  const answers = useLoadEach(props.members, states, ask, props.intervalMs);
  const all = collect(props.members, props.self, answers);
  const [shown, pager] = usePages(showsAll ? all : all.filter((one) => one.result !== "fine"), 6);
  return (
    <Card
      title="Doctor"
      aside={
        <Check checked={showsAll} onChange={setShowsAll}>
          Show passed checks
        </Check>
      }
    >
      {all.length === 0 && <Empty title="Loading…" />}
      {all.length > 0 && shown.length === 0 && (
        <Empty title="Nothing is wrong">{plural(all.length, "check")} passed.</Empty>
      )}
      <ul class="rows">
        {shown.map(({ node, check, result, text }) => (
          <li key={`${node} ${check} ${text}`}>
            <Badge tone={TONES[result]}>{result}</Badge>
            <span>
              <strong>{node === null ? capitalize(check) : `${nodeTitle(node)}, ${check}`}:</strong>{" "}
              {translate(text)}
            </span>
          </li>
        ))}
      </ul>
      {pager}
    </Card>
  );
}
