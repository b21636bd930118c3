// Shows a command for a shell, with a button that copies it.

import { useState } from "preact/hooks";
import { visible } from "../format";

/** Quotes a word for a POSIX shell. Other users choose the names in a command, so each name needs this. */
export function quoted(word: string): string {
  return /^[\w./:=@-]+$/.test(word) ? word : `'${visible(word).replaceAll("'", "'\\''")}'`;
}

export function Command({ title, text }: { title: string; text: string }) {
  const [copied, setCopied] = useState("");
  const copy = () => navigator.clipboard.writeText(text).then(() => setCopied(text));
  return (
    <div class="command">
      <small>{title}</small>
      <pre>{text}</pre>
      {isSecureContext && <button onClick={copy}>{copied === text ? "Copied" : "Copy"}</button>}
    </div>
  );
}
