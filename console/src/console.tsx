// Starts the console. Watches the node, and shows the login, the pages, or that the node does not answer.

import { render } from "preact";
import { useRef } from "preact/hooks";
import { get } from "./api";
import { Demo } from "./pages/demo";
import { Login } from "./pages/login";
import { useLoad } from "./requests";
import { type Session, SessionContext } from "./session";
import { Shell } from "./shell";
import { Brand } from "./ui/layout";
import { Notice } from "./ui/status";

const POLL_MS = 2000;
/** Time after which a node counts as dead. A paused node accepts connections, but never answers. */
const LIMIT_MS = 5000;

/** `holdfast demo` serves the same files, and names itself instead of a session. */
type Answer = Session | { demo: true };

function Console() {
  const { data, error, reload } = useLoad<Answer>(
    "session",
    () => get("session", AbortSignal.timeout(LIMIT_MS)),
    POLL_MS,
  );
  const last = useRef<{ answer?: Answer; time: Date } | null>(null);
  const isAnswered = data || error?.status === 401;
  if (isAnswered) last.current = { answer: data, time: new Date() };
  const { answer, time } = last.current ?? {};
  const isDemo = answer && "demo" in answer;
  // The pages are hidden instead of removed, so that a short outage does not discard what the user has typed.
  return (
    <>
      {error && !isAnswered && <Outage subject={isDemo ? "The demo" : "The node"} since={time} />}
      <div hidden={!isAnswered}>
        {time && !answer && <Login onLogin={reload} />}
        {isDemo && <Demo />}
        {answer && !isDemo && (
          <SessionContext.Provider value={answer}>
            <Shell />
          </SessionContext.Provider>
        )}
      </div>
    </>
  );
}

function Outage({ subject, since }: { subject: string; since?: Date }) {
  return (
    <main class="centered">
      <Brand />
      <Notice tone="bad" title={`${subject} at ${location.host} does not answer.`}>
        {since && (
          <p>Its last answer came at {since.toLocaleTimeString()}. Its figures are outdated, so they are hidden.</p>
        )}
        <p>This page keeps trying. In a cluster, every other node serves the console too.</p>
      </Notice>
    </main>
  );
}

render(<Console />, document.getElementById("console")!);
