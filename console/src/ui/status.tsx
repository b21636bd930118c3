// Shows states: badges, notices, errors, and data that is being loaded.

import type { ComponentChildren as Children } from "preact";
import { sentence } from "../format";
import type { Loaded } from "../requests";
import { Icon } from "./icon";

export type Tone = "good" | "warning" | "bad";

export function Badge({ tone, children }: { tone?: Tone; children: Children }) {
  return (
    <span class={`badge ${tone ?? ""}`}>
      {tone && <Icon name={tone} />}
      {children}
    </span>
  );
}

export function Notice({ tone, title, children }: { tone: Tone; title: Children; children?: Children }) {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <Icon name={tone} />
      <div>
        <strong>{title}</strong>
        {children}
      </div>
    </div>
  );
}

/** Shows a sentence of the node, which puts commands between backticks. */
export function Sentence({ text }: { text: string }) {
  return (
    <>
      {sentence(text)
        .split("`")
        .map((part, at) => (at % 2 ? <code>{part}</code> : part))}
    </>
  );
}

export function Failure({ error, children }: { error?: Error; children?: Children }) {
  return error ? (
    <Notice tone="bad" title={<Sentence text={error.message.slice(0, 2000)} />}>
      {children}
    </Notice>
  ) : null;
}

export function Await<T>({ loaded, children }: { loaded: Loaded<T>; children: (data: T) => Children }) {
  if (loaded.error)
    return (
      <Failure error={loaded.error}>
        <button onClick={loaded.reload}>Try again</button>
      </Failure>
    );
  return loaded.data === undefined ? <p class="empty">Loading…</p> : <>{children(loaded.data)}</>;
}
