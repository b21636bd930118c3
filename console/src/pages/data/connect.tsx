// Shows the command with which the usual client reaches the data on the page.

import { useSession } from "../../session";
import { Command, quoted } from "../../ui/command";
import { Card } from "../../ui/layout";
import type { Place } from "./models";

interface Target {
  host: string;
  port: string;
  address: string;
  url: string;
  hasTls: boolean;
  user: string | null;
}

/** A word of a command, several words, or none. */
type Words = string | string[] | false | null | undefined;

const kcat = ({ address, hasTls, user }: Target): Words[] => [
  ["kcat", "-b", address],
  (hasTls || user) && ["-X", `security.protocol=${user ? "SASL_" : ""}${hasTls ? "SSL" : "PLAINTEXT"}`],
  user && ["-X", "sasl.mechanism=PLAIN", "-X", `sasl.username=${user}`, "-X", "sasl.password=PASSWORD"],
];

const COMMANDS: Record<string, (target: Target, path: string[]) => Words[]> = {
  sql: ({ address, hasTls, user }, [database = "postgres"]) => [
    "psql",
    `postgresql://${encodeURIComponent(user ?? "postgres")}@${address}/${encodeURIComponent(database)}${hasTls ? "?sslmode=verify-full" : ""}`,
  ],
  cql: ({ host, port, hasTls, user }, [keyspace]) => [
    ["cqlsh", host, port],
    hasTls && "--ssl",
    user && ["-u", user],
    keyspace && ["-k", keyspace],
  ],
  topics: (target, [topic, partition]) => [
    ...kcat(target),
    topic ? ["-C", "-t", topic] : "-L",
    partition && ["-p", partition],
  ],
  groups: (target) => [...kcat(target), "-G", "NEW_GROUP", "TOPIC"],
  buckets: ({ url, user }, [bucket, folder = ""]) => [
    ["aws", "--endpoint-url", url],
    !user && "--no-sign-request",
    ["s3", "ls"],
    bucket && `s3://${bucket}/${folder}`,
  ],
  znodes: ({ address, hasTls, user }, [path = "/"]) => [
    ["zkCli.sh", "-server", address],
    hasTls && ["-client-configuration", "TLS.properties"],
    !user && ["ls", path],
  ],
  etcd: ({ url, user }, [prefix = ""]) => [
    ["etcdctl", "--endpoints", url],
    user && ["--user", user],
    ["get", "--prefix", "--", prefix.replaceAll("%25", "%")],
  ],
};

const LOGIN_HINTS: Record<string, string> = {
  buckets: 'The client needs the keys from "holdfast user access-key NAME".',
  znodes: 'Then log in with "addauth digest NAME:PASSWORD".',
};

export function Connect({ model, path }: Place) {
  const { listeners, user } = useSession();
  const listener = listeners.find(({ protocol }) => protocol === model.protocol);
  if (!listener) return null;
  const address = listener.address.replace(/^(0\.0\.0\.0|\[::\])/, location.hostname);
  const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address)!;
  const hasTls = listener.tls !== "off";
  const target = { host, port, address, url: `${hasTls ? "https" : "http"}://${address}`, hasTls, user };
  const words = COMMANDS[model.name](target, path).flatMap((words) => words || []);
  const hints = [
    "Run this in a terminal.",
    user && LOGIN_HINTS[model.name],
    hasTls && "The client must trust the node's certificate authority.",
  ];
  return (
    <Card title="Connect">
      <div class="body">
        <Command title={hints.filter(Boolean).join(" ")} text={words.map(quoted).join(" ")} />
      </div>
    </Card>
  );
}
