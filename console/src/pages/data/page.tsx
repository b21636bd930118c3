// Shows one page of rows. Values appear only as text nodes, so markup in them has no effect.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { capitalized, count, size, time, visible } from "../../format";
import { link } from "../../route";
import { Dialog } from "../../ui/dialog";
import { Table } from "../../ui/layout";
import { Badge } from "../../ui/status";
import { type Model, type Place, routeOf } from "./models";

export const PAGE_ROWS = 50;
/** Number of characters from which on a value opens in a dialog. */
const INLINE_MAX = 44;

/** A whole text, the beginning of a long text, or the beginning of binary data. `bytes` is the size of the whole value. */
type Value = string | { text: string; bytes: number } | { hex: string; bytes: number };

export interface Row {
  cells: (Value | null)[];
  open: string[] | null;
}

export interface Page {
  columns: { name: string; type: string }[];
  rows: Row[];
  next: string | null;
  messages: string[];
}

export const pathQuery = (path: string[]) => path.map((part) => `path=${encodeURIComponent(part)}`);

export function pageUrl({ model, path }: Place, cursor?: string | null): string {
  const query = [...pathQuery([...(model.root ?? []), ...path]), `limit=${PAGE_ROWS}`];
  if (typeof cursor === "string") query.push(`cursor=${encodeURIComponent(cursor)}`);
  return `data/${model.protocol}?${query.join("&")}`;
}

const textOf = (value: Value) =>
  typeof value === "string" ? visible(value) : "hex" in value ? `0x${value.hex}` : visible(value.text);

/** Removes the folder from the beginning of a name. Otherwise, all shortened names in a deep folder would look the same. */
function relative(name: Value | null, folder: string) {
  return (typeof name === "string" && name.startsWith(folder) && name.slice(folder.length)) || name;
}

interface RowsProps {
  model: Model;
  page: Page;
  folder?: string;
  action?: (row: Row) => ComponentChildren;
}

export function Rows({ model, page, folder = "", action }: RowsProps) {
  const [opened, setOpened] = useState<Value | null>(null);
  const linkAt = Math.max(
    0,
    page.columns.findIndex(({ name }) => name === "table"),
  );
  // In SQL and CQL, `time` is the type of a user's column, and a missing value is NULL.
  const cell = (row: Row, value: Value | null, at: number) => {
    if (value === null) return <span class="muted">{model.statement ? "NULL" : "–"}</span>;
    if (row.open && at === linkAt)
      return (
        <a class="clipped" href={link(...routeOf(model, row.open))}>
          {textOf(value)}
        </a>
      );
    return <Cell value={value} type={model.statement ? "text" : page.columns[at].type} onOpen={setOpened} />;
  };
  const hasTypes = model.statement && !page.rows[0]?.open;
  const titles = page.columns.map(({ name, type }) => (
    <span class="clipped">
      {hasTypes ? visible(name) : capitalized(name)} {hasTypes && <small>{type}</small>}
    </span>
  ));
  // The footer already counts the rows of a single query.
  const messages = page.messages.join("\n").replace(/^SELECT \d+$/, "");
  const rows = page.rows.map((row) => [
    ...row.cells.map((value, at) => cell(row, at === 0 ? relative(value, folder) : value, at)),
    ...(action ? [action(row)] : []),
  ]);
  return (
    <div class="rows">
      {titles.length > 0 && (
        <Table titles={action ? [...titles, "Actions"] : titles} rows={rows} empty="Nothing to show here." />
      )}
      {messages && (
        <pre class="body muted" role="status">
          {visible(messages)}
        </pre>
      )}
      {opened && <ValueDialog value={opened} onClose={() => setOpened(null)} />}
    </div>
  );
}

function Cell({ value, type, onOpen }: { value: Value; type: string; onOpen: (value: Value) => void }) {
  const text = textOf(value);
  if (type === "size") return <span title={`${text} bytes`}>{size(Number(text))}</span>;
  if (type === "time") return <>{time(text)}</>;
  if (typeof value === "string" && text.length < INLINE_MAX && !text.includes("\n")) return <>{text}</>;
  return (
    <button class="value" title="Show the value" onClick={() => onOpen(value)}>
      <span class="clipped">{text.length > INLINE_MAX ? `${text.slice(0, INLINE_MAX)}…` : text}</span>
      {typeof value !== "string" && (
        <Badge>
          {"hex" in value && "binary, "}
          {size(value.bytes)}
        </Badge>
      )}
    </button>
  );
}

function ValueDialog({ value, onClose }: { value: Value; onClose: () => void }) {
  const isShortened = typeof value !== "string" && ("text" in value || value.hex.length < 2 * value.bytes);
  return (
    <Dialog title={isShortened ? `The beginning of ${size(value.bytes)}` : "Value"} onClose={onClose}>
      <pre class="body">{textOf(value)}</pre>
    </Dialog>
  );
}

/** Moves between pages. `cursors` has the cursor of each page after the first, up to the current one. */
export function Pager({
  page,
  cursors,
  onChange,
}: {
  page?: Page;
  cursors: string[];
  onChange: (cursors: string[]) => void;
}) {
  if (!page && cursors.length === 0) return null;
  const next = page?.next ?? null;
  // A button with `disabled` would lose the keyboard's focus while a page loads.
  return (
    <footer>
      <small>{page && count(page.rows.length, "row")}</small>
      {(next !== null || cursors.length > 0) && (
        <div class="row">
          <small>Page {cursors.length + 1}</small>
          <button
            aria-disabled={cursors.length === 0}
            onClick={() => cursors.length > 0 && onChange(cursors.slice(0, -1))}
          >
            Previous
          </button>
          <button aria-disabled={next === null} onClick={() => next !== null && onChange([...cursors, next])}>
            Next
          </button>
        </div>
      )}
    </footer>
  );
}
