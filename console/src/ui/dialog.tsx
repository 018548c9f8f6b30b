// A modal form. The browser's <dialog> traps the focus and closes on Escape.

import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { OutcomeUnknown } from "../api/http";
import { newRequestId } from "../state/cluster";
import { useAction } from "../state/poll";
import { route } from "../state/route";
import { Store, useStore } from "../state/store";
import { Button, Failure, Form, Notice } from "./widgets";

const dialogs = new Store({ isOpen: false });

/** `value`, as it was when a dialog opened. So new data cannot take a form and its draft away. */
export function useHeldInDialog<T>(value: T): T {
  const held = useRef(value);
  if (!useStore(dialogs).isOpen) held.current = value;
  return held.current;
}

/** Thrown by a write whose condition does not hold. It has certainly not been made. */
export class Conflict extends Error {}

/** A write without an answer. Only the same input with the same id may be sent again. */
interface Doubt {
  requestId: string;
  isRepeatable: boolean;
}

export function Dialog(props: {
  title: string;
  action: string;
  isDangerous?: boolean;
  /** The dialog does not know yet what it has to announce. */
  isWaiting?: boolean;
  /** What it throws is shown, and the dialog stays open. A repeat has the same `requestId`. */
  onSubmit: (requestId: string) => Promise<void>;
  onClose: () => void;
  children: ComponentChildren;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const { busy, error, run } = useAction();
  const [doubt, setDoubt] = useState<Doubt>();
  const close = () => dialog.current?.close();
  useLayoutEffect(() => {
    dialog.current?.showModal();
    dialogs.update({ isOpen: true });
    // Another address may select another target.
    const unsubscribe = route.subscribe(() => dialog.current?.close());
    return () => {
      unsubscribe();
      dialogs.update({ isOpen: false });
    };
  }, []);
  const submit = async () => {
    const requestId = doubt?.requestId ?? newRequestId();
    try {
      await props.onSubmit(requestId);
    } catch (failure) {
      if (failure instanceof Conflict) setDoubt(undefined);
      if (failure instanceof OutcomeUnknown) {
        setDoubt({ requestId, isRepeatable: failure.isRepeatable });
      }
      throw failure;
    }
    close();
  };
  const isBlocked = busy || (doubt ? !doubt.isRepeatable : props.isWaiting);
  return (
    // A write that is under way cannot be cancelled, and only this dialog will tell its outcome.
    <dialog
      ref={dialog}
      aria-labelledby={titleId}
      onCancel={(event) => busy && event.preventDefault()}
      onClose={props.onClose}
    >
      <Form class="stack" onSubmit={() => isBlocked || run(submit)}>
        <h2 id={titleId}>{props.title}</h2>
        <fieldset
          class="stack"
          disabled={doubt !== undefined}
          onBeforeInput={(event) => busy && event.preventDefault()}
        >
          {props.children}
        </fieldset>
        <Failure error={error} />
        {doubt && (
          <Notice tone="warn">
            <strong>The outcome is unknown:</strong> this may have been done.{" "}
            {doubt.isRepeatable
              ? "Trying again is safe, because it takes effect only once."
              : "Close this dialog, and check before you repeat it."}
          </Notice>
        )}
        <div class="buttons end">
          <Button disabled={busy} onClick={close}>
            {doubt ? "Close" : "Cancel"}
          </Button>
          <Button submits kind={props.isDangerous ? "danger" : "primary"} disabled={isBlocked}>
            {doubt?.isRepeatable ? "Try again" : props.action}
          </Button>
        </div>
      </Form>
    </dialog>
  );
}
