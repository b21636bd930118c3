// Runs statements of SQL or CQL. A statement never comes from the URL, so a link cannot run one.

import { useRef, useState } from "preact/hooks";
import { post } from "../../api";
import { latency, visible } from "../../format";
import { useAction } from "../../requests";
import { Card } from "../../ui/layout";
import { Badge, Failure } from "../../ui/status";
import type { Place } from "./models";
import { type Page, Pager, Rows } from "./page";

const RESULT_ROWS = 200;

interface Statement {
  path: string[];
  text: string;
}

interface Result {
  statement: Statement;
  cursors: string[];
  page: Page;
  seconds: number;
}

export function Statements({ model, path, onRun }: Place & { onRun: () => void }) {
  const box = useRef<HTMLTextAreaElement>(null);
  const [result, setResult] = useState<Result | null>(null);
  const { run, isBusy, error } = useAction();
  const execute = async (statement: Statement, cursors: string[]) => {
    const began = performance.now();
    const page = await post<Page>(`data/${model.protocol}/statements`, {
      ...statement,
      cursor: cursors.at(-1),
      limit: RESULT_ROWS,
    });
    setResult({ statement, cursors, page, seconds: (performance.now() - began) / 1000 });
  };
  const submit = () => {
    if (isBusy) return;
    setResult(null);
    run(() => execute({ path: path.slice(0, 1), text: box.current!.value || model.statement! }, []).finally(onRun));
  };
  const onKeyDown = (event: KeyboardEvent) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && submit();
  return (
    <Card title="Query" tools={path.length > 0 && <small class="clipped">in {visible(path[0])}</small>}>
      <div class="body">
        <textarea
          ref={box}
          aria-label="Statement"
          rows={3}
          spellcheck={false}
          placeholder={model.statement}
          onKeyDown={onKeyDown}
        />
        <div class="row">
          <button class="primary" aria-busy={isBusy} onClick={submit}>
            Run
          </button>
          {result && <Badge tone="good">done in {latency(result.seconds)}</Badge>}
          <small>Ctrl+Enter runs it too. Each run has its own session.</small>
        </div>
        <Failure error={error} />
      </div>
      {result && <Rows model={model} page={result.page} />}
      {result && result.page.columns.length > 0 && (
        <Pager
          page={result.page}
          cursors={result.cursors}
          onChange={(cursors) => run(() => execute(result.statement, cursors))}
        />
      )}
    </Card>
  );
}
