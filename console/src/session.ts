// Describes the user and the node, as `GET /session` returns them.

import { createContext } from "preact";
import { useContext } from "preact/hooks";

export interface Listener {
  protocol: string;
  address: string;
  tls: "off" | "optional" | "required";
}

export interface Session {
  user: string | null;
  superuser: boolean;
  may_describe_cluster: boolean;
  version: string;
  node: number;
  listeners: Listener[];
  models: string[];
}

export const SessionContext = createContext<Session | null>(null);

export const useSession = () => useContext(SessionContext)!;
