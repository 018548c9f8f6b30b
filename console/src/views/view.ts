import type { Session, Status } from "../api/types";
import type { Member } from "../state/cluster";
import type { Params } from "../state/route";

/** What a view of the cluster is given. */
export interface ViewProps {
  session: Session;
  status: Status;
  members: Member[];
  base: string;
  params: Params;
}
