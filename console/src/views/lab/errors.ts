// The errors of the lab's reads and writes, as sentences for someone who does not know their codes.

import { translate } from "../../state/terms";
import { capitalize } from "../../ui/format";

const EXPLANATIONS: Record<string, string> = {
  CLUSTERDOWN: "The node found no leader with a majority in time, so nothing was done.",
  NOREPLICAS: "Too few replicas answered for this level.",
  CAUSAL: "No replica that the node can reach has the writes that this page has seen.",
};

function explainUnknown(text: string): string {
  const [, term, index] = text.match(/OUTCOMEUNKNOWN \d+\.(\d+)\.(\d+)/) ?? [];
  const cause =
    index === undefined
      ? "The write was not confirmed in time"
      : `The write became entry ${index} of term ${term}, but no majority confirmed it in time`;
  return `${cause}, so it may or may not take effect.`;
}

/** `text` is an error reply, or the message of a failed request, which may end with one. */
export function explainError(text: string): string {
  const [, code = "", rest = text] = text.match(/(?:^|\()(?!HTTP )([A-Z]{3,}) (.*?)\)?$/) ?? [];
  if (code === "OUTCOMEUNKNOWN") return explainUnknown(text);
  const reason = code !== "" && text.startsWith(code) ? `the node refused: ${rest}` : text;
  return EXPLANATIONS[code] ?? capitalize(translate(reason)).replace(/\.?$/, ".");
}
