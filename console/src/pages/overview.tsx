// Shows the state of the cluster: its health, its nodes, its requests, and the data that moves.

import { count, size, sum } from "../format";
import { useGet } from "../requests";
import { useSession } from "../session";
import { Card, Figure, Heading } from "../ui/layout";
import { Await, Notice, Sentence } from "../ui/status";
import { type BackupReport, LastBackup } from "./backups";
import { Charts } from "./overview/charts";
import { Moves } from "./overview/moves";
import { type Node, type NodeReport, Nodes } from "./overview/nodes";

const POLL_MS = 3000;

interface Status {
  problems: string[];
  warnings: string[];
  advice: string[];
  survival: { summary: string; obstacles: string[] } | null;
  nodes: NodeReport[];
}

export function Overview() {
  const status = useGet<Status>("status", POLL_MS);
  const cluster = useGet<{ nodes: Node[] }>("nodes", POLL_MS);
  const backup = useGet<BackupReport>("backup", POLL_MS);
  const nodes = cluster.data?.nodes.filter((node) => node.state !== "gone");
  const reports = status.data?.nodes ?? [];
  const freeBytes = reports.flatMap((report) => report.disk?.free_bytes ?? []);
  return (
    <>
      <Heading title="Overview" about={`The cluster as node ${useSession().node} sees it.`} />
      <Await loaded={status}>{(status) => <Health {...status} />}</Await>
      <div class="figures">
        <Figure
          title="Live nodes"
          value={nodes && `${nodes.filter((node) => node.alive).length} of ${nodes.length}`}
          about={nodes && `In ${count(new Set(nodes.map((node) => `${node.region}/${node.zone}`)).size, "zone")}`}
        />
        <Figure
          title="Raft leaders"
          value={status.data && sum(reports.map((report) => report.leaders))}
          about="On the nodes that answer"
        />
        <Figure
          title="Free space"
          value={freeBytes.length > 0 ? size(Math.min(...freeBytes)) : undefined}
          about="On the node that has the least"
        />
        <LastBackup report={backup.data} />
      </div>
      <Charts />
      <Card title="Nodes by zone">
        <Await loaded={cluster}>{() => <Nodes nodes={nodes!} reports={reports} />}</Await>
      </Card>
      <Moves />
    </>
  );
}

function Health({ problems: [first, ...others], warnings, advice, survival }: Status) {
  const list = (texts: string[]) =>
    texts.length > 0 && (
      <ul>
        {texts.map((text) => (
          <li>
            <Sentence text={text} />
          </li>
        ))}
      </ul>
    );
  if (!first)
    return (
      <Notice tone="good" title="The cluster is healthy.">
        {survival && <Sentence text={survival.summary} />}
        {list([...(survival?.obstacles ?? []), ...warnings])}
      </Notice>
    );
  return (
    <Notice tone="bad" title={<Sentence text={`the cluster is not healthy: ${first}`} />}>
      {list([...others, ...warnings])}
      {advice.length > 0 && <strong>What to do</strong>}
      {list(advice)}
    </Notice>
  );
}
