// Shows the page of `holdfast demo`: buttons that cause faults, and the requests that each node still answers.

import { post } from "../api";
import { count, latency } from "../format";
import { useAction, useGet } from "../requests";
import { Brand, Card, Heading, Table } from "../ui/layout";
import { Await, Badge, Failure } from "../ui/status";
import { ThemeButton } from "../ui/theme";

const POLL_MS = 500;
/** Each fault, with the action that ends it. */
const FAULTS = Object.entries({ kill: "start", pause: "resume", isolate: "reconnect" });
/** The texts of the buttons if each node is a region. */
const REGION_ACTIONS: Record<string, string | undefined> = { kill: "lose region", start: "bring back" };
/** Each probe of the demo: its protocol, its request, and the nodes that the request needs. */
const PROBES = {
  ONE: ["CQL", "write and read at ONE", "one replica"],
  QUORUM: ["CQL", "write and read at QUORUM", "a majority"],
  ALL: ["CQL", "write and read at ALL", "all replicas"],
  etcd_local_read: ["etcd", "serializable read", "this node"],
  etcd_read: ["etcd", "linearizable read", "a majority"],
  etcd_write: ["etcd", "put", "a majority"],
  znode_write: ["ZooKeeper", "set data", "a majority"],
  sql_write: ["PostgreSQL", "commit", "a majority"],
  kafka_write: ["Kafka", "produce", "the leader and a majority"],
  s3_write: ["S3", "put object", "a majority"],
};

/** The duration of an answered request in seconds, or the reason why there is none. */
type Outcome = number | "fails" | "not the leader";

interface DemoNode {
  number: number;
  region: string | null;
  http: string;
  condition: string;
  actions: string[];
  leads: string[];
  missing_rows: number;
  outcomes: Record<string, Outcome | undefined>;
}

export function Demo() {
  const loaded = useGet<{ nodes: DemoNode[]; events: string[] }>("demo", POLL_MS);
  return (
    <main class="demo">
      <header class="heading">
        <Brand />
        <ThemeButton />
      </header>
      <Heading
        title="What still answers?"
        about="Isolate a node. Requests that need a majority fail there, and stay consistent. The others stay available, and may return old data."
      />
      <Await loaded={loaded}>
        {({ nodes, events }) => (
          <>
            <div class="columns">
              {nodes.map((node) => (
                <NodeCard node={node} />
              ))}
            </div>
            <Card title="Requests through each node">
              <Outcomes nodes={nodes} />
            </Card>
            <Card title="Events">
              <pre class="body">{events.toReversed().join("\n")}</pre>
            </Card>
          </>
        )}
      </Await>
    </main>
  );
}

function NodeCard({ node }: { node: DemoNode }) {
  const { run, error } = useAction();
  const tone = node.condition === "runs" ? "good" : node.condition === "killed" ? "bad" : "warning";
  const actions = FAULTS.map(([fault, end]) => (node.actions.includes(end) ? [end, "primary"] : [fault]));
  return (
    <Card
      title={node.region ? `Region ${node.region}: node ${node.number}` : `Node ${node.number}`}
      tools={<Badge tone={tone}>{node.condition}</Badge>}
    >
      <dl class="body">
        <dt>Console</dt>
        <dd>
          <a href={`http://${node.http}/`} target="_blank">
            {node.http}
          </a>
        </dd>
        <dt>Leads</dt>
        <dd class="clipped">{node.leads.join(", ") || "–"}</dd>
        <dt>Lacks</dt>
        <dd>{count(node.missing_rows, "CQL row")}</dd>
      </dl>
      <Failure error={error} />
      <footer class="faults">
        {actions.map(([action, kind]) => (
          <button
            class={kind}
            disabled={!node.actions.includes(action)}
            onClick={() => run(() => post(`demo/${node.number}/${action}`))}
          >
            {(node.region && REGION_ACTIONS[action]) ?? action}
          </button>
        ))}
      </footer>
    </Card>
  );
}

function Outcomes({ nodes }: { nodes: DemoNode[] }) {
  const rows = Object.entries(PROBES).map(([probe, [protocol, request, needs]]) => [
    <>
      <strong>{protocol}</strong> {request}
    </>,
    <span class="muted">{needs}</span>,
    ...nodes.map((node) => <div class="outcome">{badge(node.outcomes[probe])}</div>),
  ]);
  return (
    <Table titles={["Request", "Needs", ...nodes.map((node) => node.region ?? `Node ${node.number}`)]} rows={rows} />
  );
}

function badge(outcome?: Outcome) {
  if (typeof outcome === "number") return <Badge tone="good">{latency(outcome)}</Badge>;
  return <Badge tone={outcome === "fails" ? "bad" : undefined}>{outcome ?? "not tried yet"}</Badge>;
}
