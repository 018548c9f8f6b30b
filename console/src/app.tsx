// The frame around the views: navigation, the node that is asked, and cluster-wide notices.

import type { FunctionComponent } from "preact";
import { useEffect, useErrorBoundary, useRef } from "preact/hooks";
import { hasLogin, messageOf, setLogin } from "./api/http";
import type { Session } from "./api/types";
import { Login } from "./login";
import { type Cluster, cluster, connect, showLogin } from "./state/cluster";
import { healthOf } from "./state/health";
import { forgetKeyspace, useKeyspace } from "./state/keyspace";
import { lookout, mayBeRunning, membersThat } from "./state/lookout";
import { href, type Params, route } from "./state/route";
import { useStore } from "./state/store";
import { nodeName, nodeNames, nodeTitle } from "./state/terms";
import { theme, toggleTheme } from "./state/theme";
import { capitalize, duration } from "./ui/format";
import { Badge, Button, Empty, Failure, Notice, type Option, Select } from "./ui/widgets";
import { Commands } from "./views/commands/commands";
import { Keys } from "./views/keys/keys";
import { Lab } from "./views/lab/lab";
import { Overview } from "./views/overview/overview";
import { Raft } from "./views/raft/raft";
import { Topology } from "./views/topology/topology";
import { Usage } from "./views/usage/usage";
import type { ViewProps } from "./views/view";

const CLUSTER_VIEWS: Record<string, FunctionComponent<ViewProps> | undefined> = {
  overview: Overview,
  usage: Usage,
  topology: Topology,
  raft: Raft,
  lab: Lab,
};

function titlesFor(session: Session | undefined): Map<string, string> {
  const titles = [
    "Overview",
    "Usage",
    "Topology",
    "Raft",
    "Keys",
    "Commands",
    ...(session?.lab ? ["Lab"] : []),
  ];
  return new Map(titles.map((title) => [title.toLowerCase(), title]));
}

/** Reloads, so that nothing that the user has seen stays in the page. */
function logOut(): void {
  setLogin(null);
  forgetKeyspace();
  location.reload();
}

function Tools({ state }: { state: Cluster }) {
  const { session, status, members, error } = state;
  const { isDark } = useStore(theme);
  const health = status && healthOf(status);
  const sources = members.flatMap((m): Option[] =>
    m.base === null ? [] : [[m.base, nodeTitle(m.number)]],
  );
  if (!members.some(({ base }) => base === state.base)) sources.push([state.base, location.host]);
  return (
    <div class="tools">
      {session && error !== undefined && <Badge tone="warn">Stale</Badge>}
      {health && error === undefined && <Badge tone={health.tone}>{health.title}</Badge>}
      {status && (
        <Select label="Seen from" value={state.base} options={sources} onChange={connect} />
      )}
      <Button
        kind="quiet"
        label={`Use the ${isDark ? "light" : "dark"} theme`}
        onClick={toggleTheme}
      >
        <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
          <circle cx="8" cy="8" r="6.5" fill="none" stroke="currentColor" stroke-width="1.5" />
          <path d="M8 1.5a6.5 6.5 0 0 1 0 13z" fill="currentColor" />
        </svg>
      </Button>
      {session?.has_users && hasLogin() && (
        <Button label={`Log out ${session.user}`} onClick={logOut}>
          Log out <span class="wide-only">{session.user}</span>
        </Button>
      )}
      {session?.has_users && !hasLogin() && <Button onClick={() => showLogin()}>Log in</Button>}
    </div>
  );
}

const RECOVERY_NOTICE_MS = 60_000;

/** Warns of members that run although the asked node misses them, and links to their consoles. */
function OtherSide({ state }: { state: Cluster }) {
  useStore(lookout);
  const { status, members } = state;
  const refusing = membersThat("refuses", members);
  const isCutOff = status?.map_group?.available === false;
  const running = isCutOff ? membersThat("runs", mayBeRunning(members)) : [];
  const others = refusing.length > 0 ? refusing : running;
  const [first] = others;
  if (!status || !first) return null;
  const names = nodeNames(others.map(({ number }) => number));
  return (
    <Notice tone="warn">
      <strong>This may be the abandoned side.</strong>{" "}
      {refusing.length > 0
        ? `${capitalize(names)} can be reached, but this page is refused there, as it is after a recovery or a removal.`
        : `This browser has just reached ${names}, but ${nodeName(status.self)} cannot.`}{" "}
      A recovery at both sides splits the cluster, so first{" "}
      <a href={`${first.base}/`}>open the console of {nodeName(first.number)}</a>.
    </Notice>
  );
}

function Notices({ state }: { state: Cluster }) {
  const { status, error, updatedAt, leftNode } = state;
  const health = status && healthOf(status);
  if (error !== undefined && updatedAt !== undefined) {
    return (
      <Notice tone="warn">
        <strong>This page is stale.</strong> Its data are {duration(Date.now() - updatedAt)} old:{" "}
        {error}. Retrying.
      </Notice>
    );
  }
  return (
    <>
      {health?.problems.map(({ tone, title, text }) => (
        <Notice key={title} tone={tone}>
          <strong>{title}.</strong> {text}
        </Notice>
      ))}
      {leftNode !== undefined && status && (
        <Notice tone="accent">
          {nodeTitle(leftNode)} stopped answering. This page now asks {nodeName(status.self)}.
        </Notice>
      )}
      {status && Date.now() - (state.recoveredAt ?? 0) < RECOVERY_NOTICE_MS && (
        <Notice tone="accent">
          The cluster was recovered. This page now asks {nodeName(status.self)}.
        </Notice>
      )}
      {state.policyIsOld && (
        <Notice tone="accent">A node has joined or moved. Reload the page to include it.</Notice>
      )}
    </>
  );
}

function Content({ view, params, state }: { view: string; params: Params; state: Cluster }) {
  const [crash] = useErrorBoundary();
  const { session, status, members, base, error } = state;
  const View = CLUSTER_VIEWS[view];
  if (crash) return <Failure error={`this view failed: ${messageOf(crash)}`} />;
  if (!session) {
    return (
      <Empty title={error === undefined ? "Connecting…" : "The cluster is not available"}>
        {error !== undefined && `${error}. Retrying.`}
      </Empty>
    );
  }
  if (!View) {
    const KeyspaceView = view === "commands" ? Commands : Keys;
    return <KeyspaceView session={session} members={members} base={base} params={params} />;
  }
  if (!status) {
    return (
      <Empty title="No permission">
        User {session.user} needs the INFO command to see the cluster.
      </Empty>
    );
  }
  return <View session={session} status={status} members={members} base={base} params={params} />;
}

export function App() {
  const state = useStore(cluster);
  const { view: wanted, params } = useStore(route);
  const main = useRef<HTMLElement>(null);
  const titles = titlesFor(state.session);
  const view = titles.has(wanted) ? wanted : state.session?.info === false ? "keys" : "overview";
  const title = state.needsLogin ? "Log in" : titles.get(view);
  const hasKeyspace = !CLUSTER_VIEWS[view];
  const keyspace = useKeyspace(state.session, hasKeyspace ? params : undefined);
  useEffect(() => {
    document.title = `${title} · Quorate`;
  }, [title]);
  if (state.needsLogin) return <Login reason={state.loginReason} />;
  return (
    <>
      <header class="top">
        <button type="button" class="skip" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <span class="brand">
          <img src="console/icon.svg" alt="" width={24} height={24} />
          <span>Quorate</span>
        </span>
        <nav aria-label="Views">
          {[...titles].map(([name, text]) => (
            <a
              key={name}
              href={href(name, CLUSTER_VIEWS[name] ? {} : { keyspace })}
              aria-current={name === view ? "page" : undefined}
            >
              {text}
            </a>
          ))}
        </nav>
        <Tools state={state} />
      </header>
      <main ref={main} tabIndex={-1} class={state.error === undefined ? "page" : "page stale"}>
        <h1 class="hidden">{title}</h1>
        <div class="notices">
          {state.session && <Notices state={state} />}
          <OtherSide state={state} />
        </div>
        <Content
          key={view}
          view={view}
          params={hasKeyspace ? { ...params, keyspace } : params}
          state={state}
        />
      </main>
    </>
  );
}
