// Lists the data that moves between nodes, with its progress.

import { get } from "../../api";
import { count, duration } from "../../format";
import { useLoad } from "../../requests";
import { Card, Table } from "../../ui/layout";
import { Await } from "../../ui/status";

const POLL_MS = 5000;

interface Keyspace {
  name: string;
  stage: string | null;
  copied: number;
  ranges: number;
  seconds_left: number | null;
  waits_for: number[];
}

interface ReplicaSets {
  topics: { name: string; partitions: number; moving: number }[];
  volumes: { moving: boolean }[];
  ranges: { moving: boolean }[];
  object_ranges: { moving: boolean }[];
}

export function Moves() {
  const loaded = useLoad(
    "moves",
    (signal) => Promise.all([get<{ keyspaces: Keyspace[] }>("tables", signal), get<ReplicaSets>("topics", signal)]),
    POLL_MS,
  );
  return (
    <Card title="Moves">
      <Await loaded={loaded}>
        {([{ keyspaces }, sets]) => (
          <Table
            titles={["Data", "State", "Progress", "Time left"]}
            rows={[...keyspaces.filter(({ stage }) => stage).map(keyspaceRow), ...replicaRows(sets)]}
            empty="No data is moving between nodes."
          />
        )}
      </Await>
    </Card>
  );
}

function keyspaceRow({ name, stage, copied, ranges, seconds_left, waits_for }: Keyspace) {
  return [
    `Keyspace ${name}`,
    waits_for.length > 0 ? `waits for node ${waits_for.join(", ")}` : stage,
    ranges > 0 ? progress(copied, ranges, "range", "copied") : "–",
    seconds_left === null ? "–" : duration(seconds_left),
  ];
}

function replicaRows({ topics, volumes, ranges, object_ranges }: ReplicaSets) {
  const row = (title: string, moving: number, all: number, unit: string) =>
    moving > 0 ? [[title, "moving", progress(all - moving, all, unit, "in place"), "–"]] : [];
  return [
    ...topics.flatMap((topic) => row(`Topic ${topic.name}`, topic.moving, topic.partitions, "partition")),
    ...row("Objects", volumes.filter((set) => set.moving).length, volumes.length, "volume"),
    ...row("Index of objects", object_ranges.filter((set) => set.moving).length, object_ranges.length, "range"),
    ...row("SQL", ranges.filter((set) => set.moving).length, ranges.length, "range"),
  ];
}

function progress(done: number, all: number, unit: string, state: string) {
  return (
    <label class="gauge">
      <progress value={done} max={all} />
      {done} of {count(all, unit)} {state}
    </label>
  );
}
