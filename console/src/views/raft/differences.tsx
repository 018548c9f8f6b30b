// What a reader of the Raft paper will see done differently.

import { Card } from "../../ui/widgets";

export function Differences() {
  return (
    <Card title="Where Quorate differs from the Raft paper">
      <p>
        <strong>Pre-vote.</strong> A node that times out first becomes a pre-candidate, and asks
        whether it could win. Only then does it start a new term as a candidate. Nodes that still
        hear their leader refuse, so one node's timeout cannot depose a working leader. So terms do
        not rise without a majority, whereas in the paper every failed election raises them. Under
        quorate dev you can switch pre-vote off to see that.
      </p>
      <p>
        <strong>Quiet groups.</strong> The leader of an idle group stops its heartbeats, and its
        followers stop their timers. A request starts them again, as does the silence of a node.
      </p>
      <p>
        <strong>Failover on exit.</strong> Followers notice when the leader's process exits, and
        campaign without waiting for their timers; a broken connection only shortens them. To see a
        timeout, cut the leader off instead of killing it.
      </p>
    </Card>
  );
}
