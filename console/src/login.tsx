// The login form.

import { useLayoutEffect, useRef } from "preact/hooks";
import { logIn } from "./state/cluster";
import { useAction } from "./state/poll";
import { Button, Failure, Form, Notice } from "./ui/widgets";

export function Login({ reason }: { reason?: string }) {
  const user = useRef<HTMLInputElement>(null);
  const password = useRef<HTMLInputElement>(null);
  const { busy, error, run } = useAction();
  useLayoutEffect(() => user.current?.focus(), []);
  const submit = () => run(() => logIn(user.current?.value ?? "", password.current?.value ?? ""));
  return (
    <main class="login">
      <Form class="card stack" onSubmit={submit}>
        <img src="console/icon.svg" alt="" width={40} height={40} />
        <h1>Log in to Quorate</h1>
        <p class="muted">Cluster at {location.host}</p>
        {reason && <Notice tone="warn">{reason}</Notice>}
        <label class="field">
          <span>User</span>
          <input ref={user} type="text" autocomplete="username" autocapitalize="off" required />
        </label>
        <label class="field">
          <span>Password</span>
          <input ref={password} type="password" autocomplete="current-password" />
        </label>
        <Failure error={error} />
        <Button submits kind="primary" disabled={busy}>
          Log in
        </Button>
      </Form>
    </main>
  );
}
