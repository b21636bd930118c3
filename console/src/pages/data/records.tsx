// Shows the records of a partition: the newest as they arrive, or pages from an offset on.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { get } from "../../api";
import { useLoad } from "../../requests";
import { FormButton } from "../../ui/dialog";
import { Card } from "../../ui/layout";
import { Await, Badge } from "../../ui/status";
import type { Place } from "./models";
import { PAGE_ROWS, type Page, Pager, Rows, pageUrl } from "./page";

const POLL_MS = 1000;

export function Records({ title, ...place }: Place & { title: ComponentChildren }) {
  // The first offset of each page up to the current one. Without offsets, the page follows the partition.
  const [offsets, setOffsets] = useState<string[]>([]);
  const isLive = offsets.length === 0;
  const url = pageUrl(place, offsets.at(-1));
  const loaded = useLoad<Page>(
    url,
    (signal, last) => (isLive ? follow(place, signal, last) : get(url, signal)),
    isLive ? POLL_MS : undefined,
  );
  const pause = () => setOffsets([(loaded.data?.rows.at(-1)?.cells[0] as string | undefined) ?? "0"]);
  const tools = (
    <>
      {isLive && loaded.data && <Badge tone="good">live, newest first</Badge>}
      <button onClick={isLive ? pause : () => setOffsets([])}>{isLive ? "Pause" : "Follow"}</button>
      <FormButton label="Go to offset" submit={async ({ offset }) => setOffsets([offset])}>
        <label>
          Offset
          <input name="offset" inputMode="numeric" pattern="\d+" required />
        </label>
      </FormButton>
    </>
  );
  const page = loaded.data && { ...loaded.data, next: loaded.data.next === offsets.at(-1) ? null : loaded.data.next };
  return (
    <Card title={title} tools={tools}>
      <Await loaded={loaded}>{(page) => <Rows model={place.model} page={page} />}</Await>
      {!isLive && (
        <Pager page={page} cursors={offsets.slice(1)} onChange={(later) => setOffsets([offsets[0], ...later])} />
      )}
    </Card>
  );
}

/** Adds the new records to `last`. Skips to the end if records arrive faster than one page for each request. */
async function follow(place: Place, signal: AbortSignal, last?: Page): Promise<Page> {
  const page = await get<Page>(pageUrl(place, last?.next), signal);
  if (last && page.rows.length === PAGE_ROWS) return follow(place, signal);
  return { ...page, rows: [...page.rows.toReversed(), ...(last?.rows ?? [])].slice(0, PAGE_ROWS) };
}
