// The keyspace that Keys and Commands work in. It lasts for the tab, until the user chooses another.

import { tryStorage } from "../api/http";
import type { Session } from "../api/types";
import { cluster } from "./cluster";
import type { Params } from "./route";

const ITEM = "quorate-keyspace";
const PROFILE_ITEM = "quorate-profile";
let profile = tryStorage(() => sessionStorage.getItem(PROFILE_ITEM));
let chosen = tryStorage(() => sessionStorage.getItem(ITEM));

export function forgetKeyspace(): void {
  chosen = null;
  tryStorage(() => sessionStorage.removeItem(ITEM));
}

// The next user of this tab may have other keyspaces.
cluster.subscribe(() => {
  if (cluster.value.needsLogin) forgetKeyspace();
});

/**
 * Returns the keyspace of a view, and remembers it. One that is gone stays chosen, so that nothing
 * is written to another by surprise. A link to a key means the same in every tab.
 */
export function chooseKeyspace(session: Session, params: Params): string | undefined {
  // The older systems are often tried in turn, at the same address.
  const running = session.profile?.name ?? "";
  if (running !== (profile ?? "")) {
    forgetKeyspace();
    profile = running;
    tryStorage(() => sessionStorage.setItem(PROFILE_ITEM, running));
  }
  const remembered = params.key === undefined ? chosen : null;
  const own = session.keyspaces.find((one) => one.name === session.profile?.keyspace);
  const name = params.keyspace ?? remembered ?? own?.name ?? session.keyspaces[0]?.name;
  if (name !== undefined && name !== chosen) {
    chosen = name;
    tryStorage(() => sessionStorage.setItem(ITEM, name));
  }
  return name;
}
