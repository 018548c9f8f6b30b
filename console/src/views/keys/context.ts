import type { Bytes } from "../../api/bytes";
import type { Target } from "../../api/commands";
import type { SessionKeyspace } from "../../api/types";
import type { Params } from "../../state/route";

/** The keyspace that is browsed, and what the user may do there. */
export interface Scope {
  keyspace: SessionKeyspace;
  place: Params; // The keyspace and the search, which links to keys keep.
  reads: Target; // At the level that the user chose.
  writes: Target; // At the keyspace's own level.
  checks: Target; // At the strongest level, for the reads that an edit depends on.
  mayWrite: boolean;
  revision: number;
  /** Reads everything that is shown again. */
  refresh: () => void;
}

export interface KeyProps {
  scope: Scope;
  name: Bytes;
}
