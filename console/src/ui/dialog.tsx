// A modal form. The browser's <dialog> traps the focus and closes on Escape.

import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { useAction } from "../state/poll";
import { Button, Failure, Form } from "./widgets";

export function Dialog(props: {
  title: string;
  action: string;
  isDangerous?: boolean;
  /** What it throws is shown, and the dialog stays open. */
  onSubmit: () => Promise<void>;
  onClose: () => void;
  children: ComponentChildren;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const { busy, error, run } = useAction();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async () => {
    await props.onSubmit();
    dialog.current?.close();
  };
  return (
    <dialog ref={dialog} aria-labelledby={titleId} onClose={props.onClose}>
      <Form class="stack" onSubmit={() => run(submit)}>
        <h2 id={titleId}>{props.title}</h2>
        {props.children}
        <Failure error={error} />
        <div class="buttons end">
          <Button onClick={() => dialog.current?.close()}>Cancel</Button>
          <Button submits kind={props.isDangerous ? "danger" : "primary"} disabled={busy}>
            {props.action}
          </Button>
        </div>
      </Form>
    </dialog>
  );
}
