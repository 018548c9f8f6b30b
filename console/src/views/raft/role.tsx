import type { RaftReplica } from "../../api/types";
import { Badge } from "../../ui/widgets";

export function RoleBadge({ of }: { of: RaftReplica }) {
  const tone = of.role === "leader" ? "accent" : of.role === "follower" ? "plain" : "warn";
  return <Badge tone={tone}>{of.voter || of.role !== "follower" ? of.role : "learner"}</Badge>;
}
