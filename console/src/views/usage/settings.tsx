// The dialog that changes a keyspace's quota and eviction policy. The node says what that would do.

import { useEffect, useState } from "preact/hooks";
import {
  ApiError,
  keyspacePath,
  mayHaveHappened,
  messageOf,
  OutcomeUnknown,
  requestJson,
} from "../../api/http";
import type { Keyspace, QuotaForecast, Status } from "../../api/types";
import type { Loaded } from "../../state/poll";
import { Conflict, Dialog } from "../../ui/dialog";
import { size } from "../../ui/format";
import { Notice, Select, TextField } from "../../ui/widgets";
import { forecastText, NO_POLICY, parseQuota, quotaText } from "./quota";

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

/** A forecast may scan the keyspace, so it waits for a pause in typing. */
const TYPING_MS = 400;
/** Longer than the node's own time limit, so that its error arrives. */
const FORECAST_TIMEOUT_MS = 35_000;

interface Rule {
  quota: number;
  eviction: string;
}

function ruleOf({ quota = 0, eviction = NO_POLICY }: Keyspace): Rule {
  return { quota, eviction };
}

function isSame(a: Rule, b: Rule): boolean {
  return a.quota === b.quota && a.eviction === b.eviction;
}

/** Never returns the forecast of an earlier input. Asks for none without a quota. */
function useForecast(base: string, name: string, { quota, eviction }: Rule): Loaded<QuotaForecast> {
  const [state, setState] = useState<Loaded<QuotaForecast> & { rule?: Rule }>({});
  useEffect(() => {
    if (quota === 0) return undefined;
    const rule = { quota, eviction };
    const request = new AbortController();
    let isWanted = true;
    const ask = () =>
      requestJson<QuotaForecast>(base, keyspacePath(name, "forecast"), {
        json: rule,
        signal: request.signal,
      }).then(
        (data) => isWanted && setState({ rule, data }),
        (error) => isWanted && setState({ rule, error: messageOf(error) }),
      );
    const timers = [
      setTimeout(ask, TYPING_MS),
      setTimeout(() => request.abort(), FORECAST_TIMEOUT_MS),
    ];
    return () => {
      isWanted = false;
      timers.forEach(clearTimeout);
      request.abort();
    };
  }, [base, name, quota, eviction]);
  return state.rule && isSame(state.rule, { quota, eviction }) ? state : {};
}

function Forecast({ of: { data, error }, rule }: { of: Loaded<QuotaForecast>; rule: Rule }) {
  if (error !== undefined) {
    const risk =
      rule.eviction === NO_POLICY
        ? "It may refuse writes at once."
        : "It may delete most of its keys at once: a policy counts them uncompressed.";
    return (
      <Notice tone="bad">
        The effect is unknown ({error}). {risk}
      </Notice>
    );
  }
  if (!data) return <Notice tone="plain">Measuring the keyspace…</Notice>;
  const text = forecastText(data, rule.quota);
  return text ? (
    <Notice tone="bad">{text}</Notice>
  ) : (
    <Notice tone="plain">It holds about {size(data.bytes)}, which is within this quota.</Notice>
  );
}

export function Settings(props: { base: string; keyspace: Keyspace; onClose: () => void }) {
  const { base } = props;
  const { name } = props.keyspace;
  const [shown, setShown] = useState(props.keyspace); // What the user knows it to be.
  const [quota, setQuota] = useState(quotaText(ruleOf(shown).quota));
  const [policy, setPolicy] = useState(ruleOf(shown).eviction);
  const bytes = parseQuota(quota);
  const evicts = policy !== NO_POLICY;
  const rule = { quota: bytes ?? 0, eviction: policy };
  const forecast = useForecast(base, name, rule);
  const save = async () => {
    if (bytes === undefined)
      throw new Error("The quota must be a size such as 512M or 1.5G, or 0 for none.");
    if (bytes === 0 && evicts)
      throw new Error(`An eviction policy needs a quota. Enter one, or choose ${NO_POLICY}.`);
    const { keyspaces, findings, map_version } = await requestJson<Status>(base, "/status");
    const now = keyspaces.find((one) => one.id === shown.id && one.name === name);
    if (!now) throw new Conflict(`Keyspace ${name} was dropped or renamed. Nothing was done.`);
    if (isSame(ruleOf(now), rule)) return;
    if (!isSame(ruleOf(now), ruleOf(shown))) {
      setShown(now);
      const other = `${now.quota ? `a quota of ${size(now.quota)}` : "no quota"} and ${ruleOf(now).eviction}`;
      throw new Conflict(`Somebody else has set ${other} meanwhile. Nothing was done.`);
    }
    await requestJson(base, `/v1/cluster/keyspaces/${encodeURIComponent(name)}`, {
      method: "PATCH",
      // A node of 0.7.0, which has no findings, refuses the condition.
      json: { ...rule, ...(findings && { unchanged_since: map_version }) },
      timeoutMs: 15000,
    }).catch((error) => {
      if (error instanceof ApiError && error.status === 412) throw new Conflict(error.message);
      throw mayHaveHappened(error) ? new OutcomeUnknown(messageOf(error), true) : error;
    });
  };
  return (
    <Dialog
      title={`Quota of ${name}`}
      action={shown === props.keyspace ? "Save" : "Save anyway"}
      isDangerous={evicts || forecast.data?.refuses_writes}
      isWaiting={rule.quota > 0 && !forecast.data && forecast.error === undefined}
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
      {rule.quota > 0 && <Forecast of={forecast} rule={rule} />}
    </Dialog>
  );
}
