// The view and its selection are in the fragment: #/keys?keyspace=default&key=a.

import { Store } from "./store";

export type Params = Record<string, string | undefined>;

function parse(): { view: string; params: Params } {
  const [, view = "", query] = location.hash.match(/^#\/([a-z]*)(?:\?(.*))?/) ?? [];
  return { view, params: Object.fromEntries(new URLSearchParams(query)) };
}

export const route = new Store(parse());
addEventListener("hashchange", () => route.update(parse()));

export function href(view: string, params: Params = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined) query.set(name, value);
  }
  return `#/${view}${query.size > 0 ? `?${query}` : ""}`;
}

export function navigate(view: string, params: Params): void {
  location.hash = href(view, params);
}

/** Adds what the view has chosen by default, without a new entry in the browser's history. */
export function completeAddress(added: Params): void {
  const { view, params } = parse();
  history.replaceState(null, "", href(view, { ...added, ...params }));
  route.update(parse());
}
