// The small parts that every view is made of.

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { type Bytes, display } from "../api/bytes";
import type { Tone } from "../state/health";
import type { Loaded } from "../state/poll";
import { capitalize, count } from "./format";

interface Children {
  children?: ComponentChildren;
}

export function Card(
  props: Children & { title: ComponentChildren; aside?: ComponentChildren; class?: string },
) {
  return (
    <section class={`card ${props.class ?? ""}`}>
      <header>
        <h2>{props.title}</h2>
        {props.aside && <div class="aside">{props.aside}</div>}
      </header>
      {props.children}
    </section>
  );
}

export function Badge({ tone = "plain", children }: Children & { tone?: Tone }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Notice({ tone, children }: Children & { tone: Tone }) {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      {children}
    </div>
  );
}

export function Failure({ error }: { error?: string }) {
  return error === undefined ? null : <Notice tone="bad">{capitalize(error)}</Notice>;
}

export function Empty({ title, children }: Children & { title: string }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children && <div>{children}</div>}
    </div>
  );
}

/** The loading, error and stale states of `of`, around what `children` makes of its data. */
export function Await<T>(props: { of: Loaded<T>; children: (data: T) => ComponentChildren }) {
  const { data, error } = props.of;
  return (
    <>
      <Failure error={error} />
      {data !== undefined && props.children(data)}
      {data === undefined && error === undefined && <Empty title="Loading…" />}
    </>
  );
}

export function Stat(props: Children & { label: string; tone?: Tone; hint?: string }) {
  return (
    <div class={`stat ${props.tone ?? ""}`}>
      <dt>{props.label}</dt>
      <dd class="value">{props.children}</dd>
      {props.hint && <dd class="hint">{props.hint}</dd>}
    </div>
  );
}

export function Facts({ of }: { of: Record<string, ComponentChildren> }) {
  return (
    <dl class="facts">
      {Object.entries(of).map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Content that may be wider than the screen; it can be scrolled by keyboard. */
export function Scroll({ label, children }: Children & { label: string }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must take the focus.
    <section class="scroll" aria-label={label} tabIndex={0}>
      {children}
    </section>
  );
}

export function Table({ label, head, children }: Children & { label: string; head: string[] }) {
  return (
    <Scroll label={label}>
      <table>
        <thead>
          <tr>
            {head.map((name) => (
              <th scope="col" key={name}>
                {name === "Actions" ? <span class="hidden">{name}</span> : name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </Scroll>
  );
}

export type Option = string | [value: string, text: string];

export function Select(props: {
  label: string;
  value: string;
  options: Option[];
  disabled?: boolean;
  onChange: (value: string) => void;
}) {
  return (
    <label class="field">
      <span>{props.label}</span>
      <select
        value={props.value}
        disabled={props.disabled}
        onChange={(event) => props.onChange(event.currentTarget.value)}
      >
        {props.options.map((option) => {
          const [value, text] = typeof option === "string" ? [option, option] : option;
          return (
            <option key={value} value={value}>
              {text}
            </option>
          );
        })}
      </select>
    </label>
  );
}

export function TextField(props: {
  label: string;
  value: string;
  placeholder?: string;
  onInput: (value: string) => void;
}) {
  return (
    <label class="field wide">
      <span>{props.label}</span>
      <input
        type="text"
        value={props.value}
        placeholder={props.placeholder}
        autocapitalize="off"
        autocomplete="off"
        spellcheck={false}
        onInput={(event) => props.onInput(event.currentTarget.value)}
      />
    </label>
  );
}

export function Check(props: Children & { checked: boolean; onChange: (on: boolean) => void }) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={props.checked}
        onChange={(event) => props.onChange(event.currentTarget.checked)}
      />
      {props.children}
    </label>
  );
}

/** A disabled one keeps the focus, so that a keyboard user does not lose their place. */
export function Button(
  props: Children & {
    kind?: "primary" | "danger" | "quiet";
    label?: string;
    disabled?: boolean;
    submits?: boolean;
    onClick?: () => void;
  },
) {
  return (
    <button
      type={props.submits ? "submit" : "button"}
      class={props.kind}
      aria-label={props.label}
      aria-disabled={props.disabled}
      onClick={(event) => (props.disabled ? event.preventDefault() : props.onClick?.())}
    >
      {props.children}
    </button>
  );
}

export function Form(props: Children & { class?: string; onSubmit: () => void }) {
  return (
    <form
      class={props.class}
      onSubmit={(event) => {
        event.preventDefault();
        props.onSubmit();
      }}
    >
      {props.children}
    </form>
  );
}

/** A step that is not possible is undefined. */
export function Pager(props: { text: string; previous?: () => void; next?: () => void }) {
  return (
    <div class="pager">
      <span class="muted">{props.text}</span>
      <Button disabled={!props.previous} onClick={props.previous}>
        Previous
      </Button>
      <Button disabled={!props.next} onClick={props.next}>
        Next
      </Button>
    </div>
  );
}

/** One page of `items`, and its pager unless they all fit. It turns to the item at `focus`. */
export function usePages<T>(items: T[], pageSize: number, focus = -1): [T[], ComponentChildren] {
  const [wanted, setPage] = useState(0);
  useEffect(() => {
    if (focus >= 0) setPage(Math.floor(focus / pageSize));
  }, [focus, pageSize]);
  const page = Math.max(0, Math.min(wanted, Math.ceil(items.length / pageSize) - 1));
  const first = page * pageSize;
  const end = Math.min(first + pageSize, items.length);
  const pager = items.length > pageSize && (
    <Pager
      text={`${count(first + 1)}–${count(end)} of ${count(items.length)}`}
      previous={page > 0 ? () => setPage(page - 1) : undefined}
      next={end < items.length ? () => setPage(page + 1) : undefined}
    />
  );
  return [items.slice(first, end), pager];
}

/** A key or a value, as text whatever it holds. */
export function Data({ of, limit = 300 }: { of: Bytes; limit?: number }) {
  const text = display(of);
  if (text === "") return <i class="muted">empty</i>;
  return <bdi class="data">{text.length > limit ? `${text.slice(0, limit)}…` : text}</bdi>;
}
