// The findings of one node, as the page shows them. The node decides how severe each is.

import type { Status, StatusFinding } from "../api/types";
import { capitalize } from "../ui/format";
import { translate } from "./terms";

export type Tone = "good" | "warn" | "bad" | "plain" | "accent";

interface Problem {
  tone: Tone;
  title: string;
  text: string;
}

export interface Health {
  tone: Tone;
  title: string;
  up: number;
  mayFail: number; // Below 0: some shard lacks replicas.
  summary: string;
  problems: Problem[]; // Every view shows them.
}

export function downNodes(status: Status): Set<number> {
  return new Set(status.nodes.filter((n) => n.state === "unreachable").map((n) => n.number));
}

/** Under a profile only its own shards count. */
function mayFailOf({ profile, shards, map_group, may_fail }: Status): number {
  if (profile?.shards.length) return Math.min(...profile.shards.map((one) => one.may_fail));
  return [map_group, ...shards].some((one) => one?.available === false) ? -1 : may_fail;
}

/** The verdict of a node that sends no findings. The page never calls such a cluster healthy. */
function unrated(status: Status, mayFail: number): StatusFinding {
  return {
    code: "not_rated",
    severity: mayFail < 0 || status.refuses_writes ? "critical" : "warning",
    title: "Not rated",
    text: `node ${status.self} runs ${status.version}, which only says: ${status.verdict}`,
  };
}

function problemOf({ severity, title, text }: StatusFinding): Problem {
  const tone = severity === "warning" ? "warn" : "bad";
  return { tone, title, text: `${capitalize(translate(text))}.` };
}

export function healthOf(status: Status): Health {
  const mayFail = mayFailOf(status);
  const findings = status.findings ?? [unrated(status, mayFail)];
  const all = findings.map(problemOf);
  const problems = findings
    .filter(({ severity, code }) => severity !== "warning" || code === "limited")
    .map(problemOf);
  const sentences = all.map(({ text }) => text);
  if (status.profile?.shards.length && problems.length === 0) {
    sentences.unshift("Every key can be read and written.");
  }
  const { tone, title } = all[0] ?? { tone: "good", title: "Healthy" };
  const summary = sentences.join(" ") || `${capitalize(status.verdict)}.`;
  const up = status.nodes.length - downNodes(status).size;
  return { tone, title, up, mayFail, summary, problems };
}
