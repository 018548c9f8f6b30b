// State that outlives a view.

import { useLayoutEffect, useState } from "preact/hooks";

export class Store<T extends object> {
  private listeners = new Set<() => void>();

  constructor(public value: T) {}

  update(changes: Partial<T>): void {
    this.value = { ...this.value, ...changes };
    for (const listener of this.listeners) listener();
  }

  subscribe(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }
}

/** The store's value; the component is rendered again when it changes. */
export function useStore<T extends object>(store: Store<T>): T {
  const [, setValue] = useState(store.value);
  useLayoutEffect(() => store.subscribe(() => setValue(store.value)), [store]);
  return store.value;
}
