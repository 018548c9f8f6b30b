// The connection to the cluster: who is logged in, which node is asked, and what it says.
// When that node stops answering, another member takes its place, but none that a recovery has left out.

import {
  ApiError,
  basicAuthorization,
  hasLogin,
  messageOf,
  requestJson,
  setLogin,
} from "../api/http";
import type { NodeStatus, Session, Status } from "../api/types";
import { isAbandoned, succeeds } from "./lineage";
import { repeat } from "./poll";
import { Store } from "./store";
import { compareNodes, learnTerms } from "./terms";

export interface Member extends NodeStatus {
  base: string | null; // Of its HTTP API; null when this browser cannot reach it.
}

export interface Cluster {
  needsLogin: boolean;
  loginReason?: string; // Why the page has ended a session.
  session?: Session;
  status?: Status;
  members: Member[];
  base: string; // Of the node that is asked.
  updatedAt?: number;
  error?: string; // No node answers: the rest is stale.
  leftNode?: number; // The node that stopped answering, after a failover.
  recoveredAt?: number; // When the page has moved to a cluster that a recovery has made.
  policyIsOld: boolean; // The page's content security policy lacks a member.
}

const HOME = new URL(".", location.href).href.slice(0, -1);
const SESSION_MS = 5000;
/** The others count a dead node as up for some seconds. */
const NOTICE_MS = 15000;

export const cluster = new Store<Cluster>({
  needsLogin: false,
  members: [],
  base: HOME,
  policyIsOld: false,
});

/** The node behind HOME; null once several have answered there, as behind a load balancer. */
let homeNode: number | null | undefined;
let sessionAt = 0;
let clockSkewMs = 0; // Cluster time minus the browser's.
let leftAt = 0;
let stop = () => {};

function isLoopback(host: string): boolean {
  return /^(localhost|127\.[\d.]+|\[::1\])(:|$)/.test(host);
}

/** A page that came from an advertised address is in the nodes' network, and needs no published one. */
function baseOf(node: NodeStatus, nodes: NodeStatus[]): string | null {
  if (node.number === homeNode) return HOME;
  const { http, http_published: published } = node.addresses;
  const isInside = nodes.some(({ addresses }) => addresses.http === location.host);
  // Another machine's loopback address would lead to the user's own.
  const address = (isInside ? [http] : [published, http]).find(
    (each) => each !== undefined && (!isLoopback(each) || isLoopback(location.host)),
  );
  return address === undefined ? null : `${location.protocol}//${address}`;
}

/** Slower in large clusters, where an answer costs the node more. */
export function pace(intervalMs: number): number {
  return intervalMs * Math.max(1, (cluster.value.status?.shards.length ?? 0) / 400);
}

async function ask(base: string): Promise<Partial<Cluster>> {
  const options = { timeoutMs: pace(2000) };
  let { session } = cluster.value;
  if (!session?.info || Date.now() - sessionAt > SESSION_MS) {
    // The first request of a login waits for the password's hash.
    session = await requestJson<Session>(
      base,
      "/v1/cluster/session",
      session ? options : { timeoutMs: 15000 },
    );
    sessionAt = Date.now();
    clockSkewMs = (session.unix_ms ?? sessionAt) - sessionAt;
  }
  if (!session.info) return { base, session, status: undefined, members: [] };
  const status = await requestJson<Status>(base, "/status", options);
  if (isAbandoned(status, cluster.value.status)) {
    throw new Error(`${new URL(base).host} has the cluster from before a recovery`);
  }
  if (base === HOME && homeNode !== status.self && status.map_version > 0) {
    homeNode = homeNode === undefined ? status.self : null;
  }
  const members = status.nodes.map((node) => ({ ...node, base: baseOf(node, status.nodes) }));
  return { base, session, status, members };
}

async function askAny(): Promise<Partial<Cluster>> {
  const { base, members, status } = cluster.value;
  try {
    return await ask(base);
  } catch (error) {
    if (error instanceof ApiError && error.status >= 400 && error.status < 500) throw error;
    const others = members.flatMap((m) => (m.base !== null && m.base !== base ? [m.base] : []));
    const answers = others.map(ask);
    const ifCurrent = (answer: Partial<Cluster>) =>
      (answer.status?.map_version ?? 0) >= (status?.map_version ?? 0) ? answer : Promise.reject();
    const answer = await Promise.any(answers.map((one) => one.then(ifCurrent)))
      .catch(() => Promise.any(answers))
      .catch(() => Promise.reject(error));
    leftAt = Date.now();
    return { ...answer, leftNode: members.find((m) => m.base === base)?.number ?? status?.self };
  }
}

function whyLoginIsNeeded(): string | undefined {
  if (hasLogin()) {
    return "Your login is no longer accepted: the password has changed, or the user is off or deleted.";
  }
  return cluster.value.session && "The cluster needs a login now.";
}

async function poll(isStopped: () => boolean): Promise<void> {
  try {
    const answer = await askAny();
    if (isStopped()) return;
    if (answer.status?.map_version !== cluster.value.status?.map_version) sessionAt = 0;
    const left = answer.leftNode ?? cluster.value.leftNode;
    const isBack = answer.members?.some((m) => m.number === left && m.state === "up");
    const leftNode = isBack && Date.now() - leftAt > NOTICE_MS ? undefined : left;
    learnTerms(answer.session, answer.status);
    answer.members?.sort((a, b) => compareNodes(a.number, b.number));
    cluster.update({
      ...answer,
      leftNode,
      ...(succeeds(answer.status, cluster.value.status) && { recoveredAt: Date.now() }),
      needsLogin: false,
      error: undefined,
      updatedAt: Date.now(),
    });
  } catch (error) {
    if (isStopped()) return;
    sessionAt = 0;
    if (error instanceof ApiError && error.status === 401) showLogin(whyLoginIsNeeded());
    else cluster.update({ error: messageOf(error) });
  }
}

/** Starts polling, or polls again at once; `base` chooses the node. */
export function connect(base?: string): void {
  stop();
  sessionAt = 0;
  if (base !== undefined) cluster.update({ base, leftNode: undefined });
  stop = repeat(poll, () => pace(1000));
}

/** Its time is the cluster's, because a shard refuses ids whose time is far from its own. */
export function newRequestId(): string {
  const name = Array.from(crypto.getRandomValues(new Uint32Array(4)), (n) => n.toString(36));
  return `${Date.now() + clockSkewMs}-${name.join("")}`;
}

export function showLogin(loginReason?: string): void {
  stop();
  setLogin(null);
  cluster.update({
    needsLogin: true,
    loginReason,
    session: undefined,
    status: undefined,
    error: undefined,
  });
}

export async function logIn(user: string, password: string): Promise<void> {
  const authorization = basicAuthorization(user, password);
  await requestJson(cluster.value.base, "/v1/cluster/session", {
    headers: { Authorization: authorization },
    timeoutMs: 15000,
  });
  setLogin(authorization);
  cluster.update({ needsLogin: false });
  connect();
}

document.addEventListener("securitypolicyviolation", (event) => {
  if (event.effectiveDirective === "connect-src") cluster.update({ policyIsOld: true });
});
