// The quota and eviction policy of each Raft keyspace, and the dialog that changes them.

import { useState } from "preact/hooks";
import { requestJson } from "../../api/http";
import type { Keyspace, RankedKey } from "../../api/types";
import { Dialog } from "../../ui/dialog";
import { count, NONE, optional, size } from "../../ui/format";
import { Badge, Button, Card, Notice, Select, Table, TextField, usePages } from "../../ui/widgets";
import type { ViewProps } from "../view";
import { excessText, NO_POLICY, parseQuota, quotaText } from "./quota";

const POLICIES = [
  NO_POLICY,
  "allkeys-lru",
  "allkeys-lfu",
  "allkeys-random",
  "volatile-lru",
  "volatile-lfu",
  "volatile-random",
  "volatile-ttl",
];

/** `used` is the size that counts against the quota, if it is known. */
function Settings(props: { base: string; keyspace: Keyspace; used?: number; onClose: () => void }) {
  const { name, quota: oldQuota = 0, eviction: oldPolicy = NO_POLICY } = props.keyspace;
  const [quota, setQuota] = useState(quotaText(oldQuota));
  const [policy, setPolicy] = useState(oldPolicy);
  const bytes = parseQuota(quota);
  const evicts = policy !== NO_POLICY;
  const excess = excessText(props.used ?? 0, bytes ?? 0, policy);
  const save = async () => {
    if (bytes === undefined)
      throw new Error("The quota must be a size such as 512M or 1.5G, or 0 for none.");
    if (bytes === 0 && evicts)
      throw new Error(`An eviction policy needs a quota. Enter one, or choose ${NO_POLICY}.`);
    await requestJson(props.base, `/v1/cluster/keyspaces/${encodeURIComponent(name)}`, {
      method: "PATCH",
      // Nodes before 0.6.0 refuse the field `eviction`.
      json: { quota: bytes, ...(policy !== oldPolicy && { eviction: policy }) },
      timeoutMs: 15000,
    });
  };
  return (
    <Dialog
      title={`Quota of ${name}`}
      action="Save"
      isDangerous={evicts || excess !== undefined}
      onSubmit={save}
      onClose={props.onClose}
    >
      <TextField label="Quota" value={quota} placeholder="512M" onInput={setQuota} />
      <Select label="Eviction policy" value={policy} options={POLICIES} onChange={setPolicy} />
      {evicts && (
        <Notice tone="warn">
          Above its quota, {name} deletes{" "}
          {policy.startsWith("allkeys-") ? "keys of any kind" : "keys that have a TTL"}. Keep jobs,
          locks and sessions in another keyspace.
        </Notice>
      )}
      {excess && <Notice tone="bad">{excess}</Notice>}
    </Dialog>
  );
}

/** `sizes` has the stored size of each keyspace. */
export function Eviction({ session, status, base, sizes }: ViewProps & { sizes: RankedKey[] }) {
  const [edited, setEdited] = useState<Keyspace>();
  const keyspaces = status.keyspaces.filter((each) => each.engine === "raft" && !each.provisional);
  const [shown, pager] = usePages(keyspaces, 10);
  const usedBy = ({ name }: Keyspace) =>
    status.keyspace_eviction?.[name]?.live_bytes ??
    sizes.find(({ keyspace }) => keyspace === name)?.bytes;
  const head = ["Keyspace", "Quota", "Policy", "Live data", "Evicted keys"];
  return (
    <Card title="Quotas and eviction" aside="Of Raft keyspaces">
      <Table label="Quotas and eviction" head={session.admin ? [...head, "Actions"] : head}>
        {shown.map((keyspace) => {
          const { name, eviction } = keyspace;
          const statistics = eviction ? status.keyspace_eviction?.[name] : undefined;
          return (
            <tr key={name}>
              <td>{name}</td>
              <td>
                {optional(keyspace.quota, size)}
                {keyspace.full && !eviction && (
                  <>
                    {" "}
                    <Badge tone="bad">Full</Badge>
                  </>
                )}
              </td>
              <td>
                {eviction ?? NONE}{" "}
                {statistics?.out_of_memory && <Badge tone="bad">Nothing to evict</Badge>}
              </td>
              <td>{optional(statistics?.live_bytes, size)}</td>
              <td>{optional(statistics?.evicted_keys, count)}</td>
              {session.admin && (
                <td>
                  <Button label={`Edit ${name}`} onClick={() => setEdited(keyspace)}>
                    Edit
                  </Button>
                </td>
              )}
            </tr>
          );
        })}
      </Table>
      {pager}
      {edited && (
        <Settings
          base={base}
          keyspace={edited}
          used={usedBy(edited)}
          onClose={() => setEdited(undefined)}
        />
      )}
    </Card>
  );
}
