// Shows the data of one model. All models have the same pages in the API, so one component browses them.

import { useState } from "preact/hooks";
import { visible } from "../format";
import { useGet } from "../requests";
import { link } from "../route";
import { Card, Heading } from "../ui/layout";
import { Await } from "../ui/status";
import { Connect } from "./data/connect";
import { type Place, crumbs } from "./data/models";
import { Download, Upload } from "./data/objects";
import { type Page, Pager, type Row, Rows, pageUrl } from "./data/page";
import { Records } from "./data/records";
import { Statements } from "./data/statements";

const LIVE_POLL_MS = 3000;

export function Data(place: Place) {
  const { model, path } = place;
  const [statementsRun, setStatementsRun] = useState(0);
  const key = `${link(...path)} ${statementsRun}`;
  const title = <Breadcrumbs {...place} />;
  return (
    <>
      <Heading title={model.title} about={model.about} />
      {model.statement && <Statements {...place} onRun={() => setStatementsRun((runs) => runs + 1)} />}
      {model.name === "topics" && path.length === 2 ? (
        <Records key={key} {...place} title={title} />
      ) : (
        <Listing key={key} {...place} />
      )}
      <Connect {...place} />
    </>
  );
}

function Listing(place: Place) {
  const { model, path } = place;
  const [cursors, setCursors] = useState<string[]>([]);
  const [prefix, setPrefix] = useState("");
  const folder = path.find((_, at) => at === model.foldersAt) ?? "";
  const listed = prefix
    ? { model, path: [...path.slice(0, model.foldersAt), folder + model.escapePrefix!(prefix)] }
    : place;
  const loaded = useGet<Page>(pageUrl(listed, cursors.at(-1)), model.protocol === "kafka" ? LIVE_POLL_MS : undefined);
  const filter = (text: string) => {
    setPrefix(text);
    setCursors([]);
  };
  const isBucket = model.name === "buckets" && path.length > 0;
  const download = ({ open, cells }: Row) => !open && <Download bucket={path[0]} name={cells[0] as string} />;
  const tools = (
    <>
      {model.escapePrefix && path.length >= model.foldersAt! && (
        <input
          type="search"
          aria-label="Filter by prefix"
          placeholder="Filter by prefix"
          spellcheck={false}
          onInput={(event) => filter(event.currentTarget.value)}
        />
      )}
      {isBucket && <Upload bucket={path[0]} folder={folder} onDone={loaded.reload} />}
      <button onClick={loaded.reload}>Refresh</button>
    </>
  );
  return (
    <Card title={<Breadcrumbs {...place} />} tools={tools}>
      <Await loaded={loaded}>
        {(page) => <Rows model={model} page={page} folder={folder} action={isBucket ? download : undefined} />}
      </Await>
      <Pager page={loaded.data} cursors={cursors} onChange={setCursors} />
    </Card>
  );
}

function Breadcrumbs({ model, path }: Place) {
  return (
    <span class="crumbs">
      <a href={link(model.name)}>{model.top}</a>
      {crumbs(model, path).map(({ title, path }) => (
        <a class="clipped" href={link(model.name, ...path)}>
          {visible(title)}
        </a>
      ))}
    </span>
  );
}
