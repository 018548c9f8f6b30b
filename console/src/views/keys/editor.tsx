// A dialog with fields for bytes. Binary data are edited with escapes, so that no byte changes.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { type Bytes, fromEscaped, needsEscapes, toEscaped } from "../../api/bytes";
import { useAction } from "../../state/poll";
import { Dialog } from "../../ui/dialog";
import { Check, Failure, TextField } from "../../ui/widgets";

const MULTILINE = ["Value", "Element"];

export function Editor(props: {
  title: string;
  action: string;
  labels: string[];
  /** Of the first field. */
  initial?: Bytes;
  onSubmit: (values: Bytes[], requestId: string) => Promise<void>;
  onClose: () => void;
  children?: ComponentChildren;
}) {
  const { labels, initial = "" } = props;
  const [first = ""] = labels;
  // Functions, because a large value must not be converted again at each keystroke.
  const [usesEscapes, setUsesEscapes] = useState(() =>
    needsEscapes(initial, MULTILINE.includes(first)),
  );
  const [texts, setTexts] = useState<Record<string, string>>(() => ({
    [first]: usesEscapes || typeof initial !== "string" ? toEscaped(initial, true) : initial,
  }));
  const switching = useAction();
  const read = (label: string) =>
    usesEscapes ? fromEscaped(texts[label] ?? "") : (texts[label] ?? "");
  // A stored value is written anew in the other notation. Typed text is only read differently.
  const switchNotation = (on: boolean) =>
    switching.run(async () => {
      if (props.initial !== undefined) {
        const bytes = read(first);
        const isMultiline = MULTILINE.includes(first);
        if (!on && needsEscapes(bytes, isMultiline)) {
          throw new Error("This value has bytes that can only be edited as \\xNN.");
        }
        setTexts({ ...texts, [first]: on ? toEscaped(bytes, isMultiline) : String(bytes) });
      }
      setUsesEscapes(on);
    });
  return (
    <Dialog
      title={props.title}
      action={props.action}
      onClose={props.onClose}
      onSubmit={(requestId) => props.onSubmit(labels.map(read), requestId)}
    >
      {props.children}
      {labels.map((label) => {
        const set = (text: string) => setTexts({ ...texts, [label]: text });
        return MULTILINE.includes(label) ? (
          <label class="field" key={label}>
            <span>{label}</span>
            <textarea
              rows={8}
              spellcheck={false}
              value={texts[label] ?? ""}
              onInput={(event) => set(event.currentTarget.value)}
            />
          </label>
        ) : (
          <TextField key={label} label={label} value={texts[label] ?? ""} onInput={set} />
        );
      })}
      <Check checked={usesEscapes} onChange={switchNotation}>
        Read {"\\xNN"} as a byte, and {"\\\\"} as a backslash
      </Check>
      <Failure error={switching.error} />
    </Dialog>
  );
}
