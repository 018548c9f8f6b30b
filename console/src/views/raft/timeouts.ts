// What has come of a click on Time out, from the nodes' records. A campaign that fails is over too
// soon for the live view to show it.

import type { Trace } from "../../api/types";
import { nodeName, nodeNames, nodeTitle } from "../../state/terms";
import { capitalize } from "../../ui/format";

export interface OrderedTimeout {
  nodes: number[];
  atUs: number;
}

export function timeoutSentence(traces: Map<number, Trace>, order: OrderedTimeout): string {
  const who = capitalize(nodeNames(order.nodes));
  const events = [...traces]
    .flatMap(([node, trace]) =>
      trace.events.filter(({ at_us }) => at_us > order.atUs).map((event) => ({ ...event, node })),
    )
    .sort((a, b) => a.at_us - b.at_us);
  if (!events.some(({ outcome }) => outcome === "fired"))
    return `${who} ${order.nodes.length > 1 ? "have" : "has"} not timed out yet.`;
  const fired = new Set<number>();
  const following = new Set<number>();
  const candidates = new Set<number>();
  for (const { node, outcome, state } of events) {
    if (outcome === "fired") fired.add(node);
    if (state.role === "candidate") candidates.add(node);
    if (state.role === "leader" && candidates.has(node)) {
      return `${who} timed out. ${nodeTitle(node)} won term ${state.term}.`;
    }
    if (candidates.size > 0 || !fired.has(node) || state.leader === null) continue;
    if (following.add(node).size === order.nodes.length) {
      return `${who} timed out, but heard from the leader, ${nodeName(state.leader)}, before a majority had granted a pre-vote. So no election began.`;
    }
  }
  return `${who} timed out. Nobody has won a majority so far.`;
}
