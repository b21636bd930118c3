// Draws the rates, latencies and errors of this node. The node keeps no history, so the charts begin empty.

import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { getText } from "../../api";
import { compact, latency } from "../../format";
import { useLoad } from "../../requests";
import { useSession } from "../../session";
import { Card } from "../../ui/layout";
import { Await } from "../../ui/status";
import { type Rates, type Reading, type Sample, parse, sample } from "./metrics";

const POLL_MS = 2000;
const SAMPLES_MAX = 300;
const SPAN_MIN_S = 30;
const HEIGHT = 160;
/** These colors are legible in both themes, so a change of the theme needs no new drawing. */
const COLORS = [
  "#0d9488",
  "#6366f1",
  "#e08a00",
  "#db4a8c",
  "#2b95e0",
  "#65a30d",
  "#a855f7",
  "#e2553d",
  "#a1784a",
  "#7c8798",
];
const AXIS = {
  stroke: "#7c8798",
  font: "11px Inter, system-ui, sans-serif",
  ticks: { show: false },
  grid: { stroke: "#7c879826", width: 1 },
};

interface History {
  reading: Reading;
  samples: Sample[];
}

async function extend(signal: AbortSignal, last?: History): Promise<History> {
  const reading = parse(await getText("metrics", signal), Date.now() / 1000);
  return { reading, samples: last ? [...last.samples, sample(last.reading, reading)].slice(-SAMPLES_MAX) : [] };
}

export function Charts() {
  const loaded = useLoad("metrics", extend, POLL_MS);
  return (
    <Await loaded={loaded}>
      {({ samples }) => (
        <div class="columns">
          <Chart title="Requests per second" samples={samples} figure="requests" format={compact} />
          <Chart title="Latency, 99th percentile" samples={samples} figure="p99" format={latency} />
          <Chart title="Errors per second" samples={samples} figure="errors" format={compact} />
        </div>
      )}
    </Await>
  );
}

interface Props {
  title: string;
  samples: Sample[];
  figure: keyof Rates;
  format: (value: number) => string;
}

function Chart({ title, samples, figure, format }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const [pointedAt, setPointedAt] = useState<number | null | undefined>(null);
  const protocols = [...new Set(samples.flatMap((sample) => [...sample.protocols.keys()].sort()))];
  const series = protocols.map((protocol) => samples.map((sample) => sample.protocols.get(protocol)?.[figure] ?? null));
  useEffect(() => {
    const hooks = { setCursor: [(plot: uPlot) => setPointedAt(plot.cursor.idx)] };
    const created = (plot.current = new uPlot({ ...options(protocols, format), hooks }, [], box.current!));
    const observer = new ResizeObserver(([{ contentRect }]) =>
      created.setSize({ width: contentRect.width, height: HEIGHT }),
    );
    observer.observe(box.current!);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [protocols.join()]);
  useEffect(() => plot.current!.setData([samples.map((sample) => sample.seconds), ...series]), [samples]);
  const values = series.map((values) => values.at(pointedAt ?? -1) ?? null);
  return (
    <Card title={title} tools={<small>node {useSession().node} only</small>}>
      <div class="chart" ref={box} aria-hidden="true" />
      <ul class="legend">
        {protocols.length === 0 && <li>{samples.length === 0 ? "Measuring…" : "No requests yet"}</li>}
        {values.map((value, at) => (
          <li>
            <i style={{ background: color(at) }} />
            {protocols[at]} <b>{value === null ? "–" : format(value)}</b>
          </li>
        ))}
      </ul>
    </Card>
  );
}

const color = (at: number) => COLORS[at % COLORS.length];

function options(protocols: string[], format: Props["format"]): uPlot.Options {
  const span = ({ data: [times = []] }: uPlot): uPlot.Range.MinMax => {
    const end = times[times.length - 1] ?? Date.now() / 1000;
    return [Math.min(times[0] ?? end, end - SPAN_MIN_S), end];
  };
  return {
    width: 300,
    height: HEIGHT,
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: { x: { range: span }, y: { range: (_plot, _min, max) => [0, max * 1.15 || 1] } },
    axes: [
      { ...AXIS, size: 26, space: 75, values: "{HH}:{mm}:{ss}", grid: { show: false } },
      { ...AXIS, size: 54, values: (_plot, ticks) => ticks.map(format) },
    ],
    series: [
      {},
      ...protocols.map((_, at) => ({
        stroke: color(at),
        width: 1.75,
        points: { show: true, size: 3, fill: color(at) },
      })),
    ],
  };
}
