// Keeps the results of requests as the state of a component.

import { useEffect, useState } from "preact/hooks";
import { type ApiError, get } from "./api";

export interface Loaded<T> {
  data?: T;
  error?: ApiError;
  reload: () => void;
}

/**
 * Calls `load` whenever `key` changes, and again `everyMs` after each answer. `load` gets its last result for this key.
 * A failure replaces the data, so no page shows old figures as current.
 */
export function useLoad<T>(
  key: string,
  load: (signal: AbortSignal, last?: T) => Promise<T>,
  everyMs?: number,
): Loaded<T> {
  const [result, setResult] = useState<{ key?: string; data?: T; error?: ApiError }>({});
  const [round, setRound] = useState(0);
  useEffect(() => {
    // A browser has only six connections to a node, so a page that is left must end its requests.
    const controller = new AbortController();
    const { signal } = controller;
    const poll = async (last?: T) => {
      const next: typeof result = await load(signal, last).then(
        (data) => ({ data }),
        (error) => ({ error }),
      );
      if (signal.aborted) return;
      setResult({ key, ...next });
      // The audit log records each refusal.
      if (everyMs && next.error?.status !== 403) setTimeout(() => signal.aborted || poll(next.data), everyMs);
    };
    poll();
    return () => controller.abort();
  }, [key, round, everyMs]);
  return { ...(result.key === key && result), reload: () => setRound((round) => round + 1) };
}

export function useGet<T>(path: string, everyMs?: number) {
  return useLoad<T>(path, (signal) => get(path, signal), everyMs);
}

/** Runs one action of the user at a time, and keeps its error. */
export function useAction() {
  const [state, setState] = useState<{ isBusy?: boolean; error?: Error }>({});
  const run = (action: () => Promise<unknown>) => {
    if (state.isBusy) return;
    setState({ isBusy: true });
    action().then(
      () => setState({}),
      (error) => setState({ error }),
    );
  };
  return { ...state, run };
}
