// Lists the nodes by zone, with their leaders and disks.

import { size } from "../../format";
import { Table } from "../../ui/layout";
import { Badge } from "../../ui/status";

export interface Node {
  id: number;
  state: string;
  alive: boolean;
  region: string;
  zone: string;
  addresses: Record<string, string>;
}

export interface NodeReport {
  id: number;
  leaders: number;
  disk: { total_bytes: number; free_bytes: number } | null;
}

export function Nodes({ nodes, reports }: { nodes: Node[]; reports: NodeReport[] }) {
  const sorted = nodes.toSorted((a, b) => a.region.localeCompare(b.region) || a.zone.localeCompare(b.zone));
  const rows = sorted.map((node) => {
    const report = reports.find((report) => report.id === node.id);
    return [
      <>
        <span class="muted">{node.region} /</span> {node.zone}
      </>,
      <strong>Node {node.id}</strong>,
      <State {...node} />,
      <code>{node.addresses.http ?? node.addresses.node}</code>,
      report?.leaders ?? "–",
      report ? <Disk {...report} /> : "–",
    ];
  });
  return <Table titles={["Zone", "Node", "State", "Address", "Leaders", "Disk"]} rows={rows} />;
}

function State({ alive, state }: Node) {
  if (!alive) return <Badge tone="bad">down</Badge>;
  return state === "member" ? <Badge tone="good">live</Badge> : <Badge tone="warning">{state}</Badge>;
}

function Disk({ disk }: NodeReport) {
  if (!disk) return <>in memory</>;
  const { total_bytes, free_bytes } = disk;
  return (
    <label class="gauge">
      <progress max={total_bytes} value={total_bytes - free_bytes} />
      {size(free_bytes)} free of {size(total_bytes)}
    </label>
  );
}
