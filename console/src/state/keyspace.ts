// The keyspace that Keys and Commands work in. Only the address selects it. The tab remembers the
// last one, to put it into the links to those views.

import { useLayoutEffect } from "preact/hooks";
import { tryStorage } from "../api/http";
import type { Session } from "../api/types";
import { cluster } from "./cluster";
import { completeAddress, type Params } from "./route";

const ITEM = "quorate-keyspace";
const PROFILE_ITEM = "quorate-profile";
let profile = tryStorage(() => sessionStorage.getItem(PROFILE_ITEM));
let last = tryStorage(() => sessionStorage.getItem(ITEM));

export function forgetKeyspace(): void {
  last = null;
  tryStorage(() => sessionStorage.removeItem(ITEM));
}

// The next user of this tab may have other keyspaces.
cluster.subscribe(() => {
  if (cluster.value.needsLogin) forgetKeyspace();
});

/**
 * With the `params` of Keys or Commands, returns their keyspace, and adds it to an address that has
 * none. Without, returns the last one. One that is gone stays chosen, so that nothing is written to
 * another by surprise.
 */
export function useKeyspace(session: Session | undefined, params?: Params): string | undefined {
  // The older systems are often tried in turn, at the same address.
  const running = session?.profile?.name ?? "";
  if (session && running !== (profile ?? "")) {
    forgetKeyspace();
    profile = running;
    tryStorage(() => sessionStorage.setItem(PROFILE_ITEM, running));
  }
  const own = session?.keyspaces.find((one) => one.name === session.profile?.keyspace);
  const name = session && params && (params.keyspace ?? (own ?? session.keyspaces[0])?.name);
  useLayoutEffect(() => {
    if (name === undefined) return;
    last = name;
    tryStorage(() => sessionStorage.setItem(ITEM, name));
    if (params?.keyspace === undefined) completeAddress({ keyspace: name });
  }, [name, params]);
  return params ? name : (last ?? undefined);
}
