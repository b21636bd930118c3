// Calculates rates and latencies for each protocol from two readings of `/metrics`.

const LINE = /^holdfast_protocol_(requests_total|errors_total|request_duration_seconds_bucket)\{(.*)\} (\S+)$/gm;

/** The counters of one protocol, summed over its operations. `buckets` has the cumulative count for each upper bound. */
interface Counters {
  requests: number;
  errors: number;
  buckets: Map<number, number>;
}

export interface Reading {
  seconds: number;
  protocols: Map<string, Counters>;
}

/** Requests and errors per second, and the 99th percentile of the durations in seconds. */
export interface Rates {
  requests: number;
  errors: number;
  p99: number | null;
}

export interface Sample {
  seconds: number;
  protocols: Map<string, Rates>;
}

const zero = (): Counters => ({ requests: 0, errors: 0, buckets: new Map() });

export function parse(text: string, seconds: number): Reading {
  const protocols = new Map<string, Counters>();
  for (const [, name, labels, value] of text.matchAll(LINE)) {
    const protocol = /\bprotocol="([^"]*)"/.exec(labels)![1];
    const counters = protocols.get(protocol) ?? zero();
    protocols.set(protocol, counters);
    if (name === "requests_total") counters.requests += Number(value);
    else if (name === "errors_total") counters.errors += Number(value);
    else {
      const bound = Number(/\ble="([^"]*)"/.exec(labels)![1].replace("Inf", "Infinity"));
      counters.buckets.set(bound, (counters.buckets.get(bound) ?? 0) + Number(value));
    }
  }
  // Most of these requests are the console's own.
  protocols.delete("http");
  return { seconds, protocols };
}

/** Returns the rates between two readings. Leaves out unused protocols, and those whose counters a restart has reset. */
export function sample(before: Reading, after: Reading): Sample {
  const protocols = new Map<string, Rates>();
  for (const [protocol, now] of after.protocols) {
    const last = before.protocols.get(protocol) ?? zero();
    const rate = (counter: "requests" | "errors") => (now[counter] - last[counter]) / (after.seconds - before.seconds);
    if (now.requests === 0 || rate("requests") < 0 || rate("errors") < 0) continue;
    const buckets = [...now.buckets].map(([bound, count]) => ({
      bound,
      count: count - (last.buckets.get(bound) ?? 0),
    }));
    protocols.set(protocol, { requests: rate("requests"), errors: rate("errors"), p99: quantile(0.99, buckets) });
  }
  return { seconds: after.seconds, protocols };
}

/** Interpolates within the bucket that contains the quantile, as Prometheus does. The bounds must ascend. */
function quantile(share: number, buckets: { bound: number; count: number }[]): number | null {
  const rank = share * (buckets.at(-1)?.count ?? 0);
  if (rank <= 0) return null;
  const at = buckets.findIndex(({ count }) => count >= rank);
  const [lower, upper] = [buckets[at - 1] ?? { bound: 0, count: 0 }, buckets[at]];
  if (upper.bound === Infinity) return lower.bound;
  return lower.bound + ((upper.bound - lower.bound) * (rank - lower.count)) / (upper.count - lower.count);
}
