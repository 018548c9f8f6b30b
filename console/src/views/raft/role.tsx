import type { Role } from "../../api/types";
import { Badge } from "../../ui/widgets";

export function RoleBadge({ of }: { of: { role: Role; voter?: boolean } }) {
  const tone = of.role === "leader" ? "accent" : of.role === "follower" ? "plain" : "warn";
  return (
    <Badge tone={tone}>{of.voter !== false || of.role !== "follower" ? of.role : "learner"}</Badge>
  );
}
