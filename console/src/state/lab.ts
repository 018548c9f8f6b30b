// The lab of `quorate dev`: its processes, its faults, and the requests that cause them.

import { useState } from "preact/hooks";
import { ApiError, requestJson } from "../api/http";
import type { LabNode, LabState } from "../api/types";
import type { Member } from "./cluster";
import { useAction, useLoad } from "./poll";
import { Store, useStore } from "./store";

interface Access {
  url: string;
  token: string;
}

export type Process = LabNode & { member?: Member };
export type LabControl = ReturnType<typeof useLab>;

/** Kept, because a node must be restartable when none is left to say where the lab is. */
let access: Access | undefined;

/** The Raft experiment that this page is running. It goes on while other views are open. */
export const runningExperiment = new Store<{ title?: string; cancel?: () => void }>({});

async function askLab(base: string, path: string, method = "GET"): Promise<LabState> {
  access ??= await requestJson<Access>(base, "/v1/cluster/lab");
  const headers = { Authorization: `Bearer ${access.token}` };
  const keepalive = method === "POST"; // An experiment heals its faults as the page closes.
  try {
    return await requestJson<LabState>(access.url, `/v1/lab${path}`, {
      method,
      headers,
      keepalive,
    });
  } catch (error) {
    // After a restart of `quorate dev`, the lab has another token, and may have another port.
    if (error instanceof ApiError && [0, 401, 403].includes(error.status)) {
      const now = await requestJson<Access>(base, "/v1/cluster/lab").catch(() => undefined);
      // The page's content security policy allows only the port that it was loaded with.
      if (now && now.url !== access.url) location.reload();
      else access = now ?? access;
    }
    throw error;
  }
}

/** Polls the lab if `isAllowed`, and has it record the Raft group `shard`. */
export function useLab(isAllowed: boolean, base: string, members: Member[], shard?: number) {
  const [revision, setRevision] = useState(0);
  const loaded = useLoad(isAllowed ? "lab" : null, () => askLab(base, ""), {
    intervalMs: 500,
    revision,
  });
  const { error, run } = useAction();
  const post = async (path: string) => {
    const state = await askLab(base, path, "POST");
    setRevision((old) => old + 1);
    return state;
  };
  // Recording another group would take the record and the held timers from an experiment.
  const isExperimenting = useStore(runningExperiment).title !== undefined;
  useLoad(loaded.data && shard !== undefined && !isExperimenting ? `record ${shard}` : null, () =>
    post(`/record/${shard}`),
  );
  const processes = (loaded.data?.nodes ?? []).map(
    (node): Process => ({
      ...node,
      // A member that has been down since the asked node started may have no known HTTP address.
      member: members.findLast(({ addresses }) => addresses.peer === node.peer),
    }),
  );
  const { data } = loaded;
  const processOf = (node: number) => processes.find(({ member }) => member?.number === node);
  return {
    loaded,
    processes,
    isExperimenting,
    /** Whether Heal would change anything. */
    canHeal:
      data !== undefined &&
      (data.cut_links.length > 0 ||
        data.nodes.some(({ isolated }) => isolated) ||
        data.holds_timers ||
        !data.pre_vote),
    error,
    post,
    /** Runs a request of the user, and keeps its failure in `error`. */
    run,
    act: (path: string) => run(() => post(path)),
    renew: (lease: number) => askLab(base, `?lease=${lease}`),
    faults: async () => (await askLab(base, "")).faults,
    processOf,
    /** Names the processes of these members, for a path. */
    processList: (nodes: number[]) => nodes.map((node) => processOf(node)?.number).join(),
    /** Turns the lab's process numbers into member numbers. */
    membersOf: (numbers: number[]) =>
      numbers.flatMap((number) => processes[number - 1]?.member?.number ?? []),
  };
}
