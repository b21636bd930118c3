// Shows the schedule of backups, their restore points, and the snapshots of the node.

import { useState } from "preact/hooks";
import { post } from "../api";
import { count, duration, size, time } from "../format";
import { useGet } from "../requests";
import { useSession } from "../session";
import { Command, quoted } from "../ui/command";
import { Dialog, FormButton } from "../ui/dialog";
import { Card, Figure, Heading, Table } from "../ui/layout";
import { Await, Badge, Notice } from "../ui/status";

const POLL_MS = 5000;
const PAGE_POINTS = 20;

export interface BackupReport {
  now_ms: number;
  schedule: { url: string; every_s: number; keep_s: number; has_standby: boolean } | null;
  nodes: Record<string, Uploads>;
}

interface Uploads {
  last_complete_ms: number | null;
  failure: { reason: string } | null;
  standby: { follower: { address: string; point_ms: number | null; failure: string | null } | null };
}

interface Point {
  time: string;
  nodes: number[];
  bytes: number;
  state: string;
}

interface Snapshot {
  name: string;
  time: string;
  bytes: number;
}

export function Backups() {
  const loaded = useGet<BackupReport>("backup", POLL_MS);
  return (
    <>
      <Heading title="Restore points" about="A restore point has the data of all protocols and nodes at one moment." />
      <Await loaded={loaded}>{(report) => <Schedule report={report} />}</Await>
      <Snapshots />
    </>
  );
}

export function LastBackup({ report }: { report?: BackupReport }) {
  if (!report?.schedule)
    return <Figure title="Last backup" value={report && "Off"} about={report && "No backups are scheduled"} />;
  const lastMs = Math.max(0, ...Object.values(report.nodes).map((node) => node.last_complete_ms ?? 0));
  const age = lastMs ? `${duration((report.now_ms - lastMs) / 1000)} ago` : "None yet";
  return <Figure title="Last backup" value={age} about={`One every ${duration(report.schedule.every_s)}`} />;
}

function Schedule({ report }: { report: BackupReport }) {
  if (!report.schedule) {
    return (
      <Card title="Backups are off">
        <div class="body">
          <Command
            title="This command makes a restore point each minute, in a bucket or a directory."
            text="holdfast backup start s3://backups/prod --plaintext"
          />
        </div>
      </Card>
    );
  }
  const { url, keep_s } = report.schedule;
  return (
    <>
      {Object.entries(report.nodes).map(
        ([id, { failure }]) => failure && <Notice tone="bad" title={`Backups fail on node ${id}: ${failure.reason}`} />,
      )}
      <div class="figures">
        <LastBackup report={report} />
        <Figure title="Kept for" value={duration(keep_s)} about={`In ${url}`} />
      </div>
      {report.schedule.has_standby && <Followers report={report} />}
      <Points key={url} url={url} />
    </>
  );
}

function Followers({ report }: { report: BackupReport }) {
  const rows = Object.entries(report.nodes).map(([id, { standby }]) => {
    const { follower } = standby;
    if (!follower) return [id, <Badge tone="bad">none</Badge>, "–", "–"];
    const lag = follower.point_ms ? duration((report.now_ms - follower.point_ms) / 1000) : "No point yet";
    return [id, follower.address, lag, follower.failure ?? "–"];
  });
  return (
    <Card title="Standby">
      <Table titles={["Node", "Follower", "Behind by", "Last error"]} rows={rows} />
    </Card>
  );
}

function Points({ url }: { url: string }) {
  const loaded = useGet<{ points: Point[] }>("backup/points");
  const [shown, setShown] = useState(PAGE_POINTS);
  const [chosen, setChosen] = useState<Point | null>(null);
  const row = (point: Point) => [
    time(point.time),
    <Badge tone={point.state === "complete" ? "good" : "warning"}>{point.state}</Badge>,
    point.nodes.join(", "),
    size(point.bytes),
    point.state === "complete" && <button onClick={() => setChosen(point)}>How to restore</button>,
  ];
  return (
    <Card title="Points" tools={<button onClick={loaded.reload}>Refresh</button>}>
      <Await loaded={loaded}>
        {({ points }) => (
          <>
            <Table
              titles={["Time", "State", "Nodes", "Size", "Actions"]}
              rows={points.slice(-shown).reverse().map(row)}
              empty="No point is uploaded yet."
            />
            <footer>
              <small>{count(points.length, "point")}</small>
              {points.length > shown && <button onClick={() => setShown(shown * 2)}>Show older points</button>}
            </footer>
          </>
        )}
      </Await>
      {chosen && (
        <Dialog title={`Restore ${time(chosen.time)}`} onClose={() => setChosen(null)}>
          <div class="body">
            <Command
              title="This command restores the point as one node. It does not change this cluster."
              text={`holdfast restore ${quoted(url)} --at ${chosen.time} --data-dir restored`}
            />
          </div>
        </Dialog>
      )}
    </Card>
  );
}

function Snapshots() {
  const loaded = useGet<{ snapshots: Snapshot[] }>("snapshots");
  const send = (name: string, action: string) =>
    post(`snapshots/${encodeURIComponent(name)}/${action}`).then(loaded.reload);
  const row = (snapshot: Snapshot) => [
    snapshot.name,
    time(snapshot.time),
    size(snapshot.bytes),
    <FormButton label="Delete" kind="danger" submit={() => send(snapshot.name, "delete")}>
      <p>The snapshot {snapshot.name} will be deleted for good.</p>
    </FormButton>,
  ];
  const save = (
    <FormButton label="Save snapshot" submit={({ name }) => send(name, "save")}>
      <label>
        Name
        <input name="name" required />
      </label>
    </FormButton>
  );
  return (
    <Card title={`Snapshots of node ${useSession().node}`} tools={save}>
      <Await loaded={loaded}>
        {({ snapshots }) => (
          <Table
            titles={["Name", "Time", "Size", "Actions"]}
            rows={snapshots.map(row)}
            empty="No snapshots. A snapshot keeps the data of a single node on its own disk."
          />
        )}
      </Await>
    </Card>
  );
}
