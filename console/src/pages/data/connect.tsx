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

const AUTHORITY = "ca.pem";
const ZOOKEEPER_TLS = [
  "client.secure=true",
  "clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
  `ssl.trustStore.location=${AUTHORITY}`,
];

const kcat = ({ address, hasTls, user }: Target): Words[] => [
  ["kcat", "-b", address],
  (hasTls || user) && ["-X", `security.protocol=${user ? "SASL_" : ""}${hasTls ? "SSL" : "PLAINTEXT"}`],
  hasTls && ["-X", `ssl.ca.location=${AUTHORITY}`],
  user && ["-X", "sasl.mechanism=PLAIN", "-X", `sasl.username=${user}`, "-X", "sasl.password=PASSWORD"],
];

const COMMANDS: Record<string, (target: Target, path: string[]) => Words[]> = {
  sql: ({ address, hasTls, user }, [database = "postgres"]) => [
    "psql",
    `postgresql://${encodeURIComponent(user ?? "postgres")}@${address}/${encodeURIComponent(database)}${hasTls ? `?sslmode=verify-full&sslrootcert=${AUTHORITY}` : ""}`,
  ],
  cql: ({ host, port, hasTls, user }, [keyspace]) => [
    hasTls && ["env", `SSL_CERTFILE=${AUTHORITY}`],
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
  buckets: ({ url, hasTls, user }, [bucket, folder = ""]) => [
    ["aws", "--endpoint-url", url],
    hasTls && ["--ca-bundle", AUTHORITY],
    !user && "--no-sign-request",
    ["s3", "ls"],
    bucket && `s3://${bucket}/${folder}`,
  ],
  znodes: ({ address, hasTls, user }, [path = "/"]) => [
    hasTls && ["env", `CLIENT_JVMFLAGS=${ZOOKEEPER_TLS.map((setting) => `-Dzookeeper.${setting}`).join(" ")}`],
    ["zkCli.sh", "-server", address],
    !user && ["ls", path],
  ],
  etcd: ({ url, hasTls, user }, [prefix = ""]) => [
    ["etcdctl", "--endpoints", url],
    hasTls && ["--cacert", AUTHORITY],
    user && ["--user", user],
    // The prefix ends before its first byte that is not UTF-8, because a text cannot contain such a byte.
    ["get", "--prefix", "--", prefix.split(/%(?!25)/)[0].replaceAll("%25", "%")],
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
  const placeholders = [
    ...(model.name === "groups" ? ["NEW_GROUP", "TOPIC"] : []),
    ...(user && model.protocol === "kafka" ? ["PASSWORD"] : []),
  ];
  const hints = [
    "Run this in a terminal.",
    placeholders.length > 0 && `Replace ${new Intl.ListFormat("en").format(placeholders)}.`,
    user && LOGIN_HINTS[model.name],
    hasTls && `${AUTHORITY} is the certificate authority, by default in holdfast-data/tls on the node.`,
  ];
  return (
    <Card title="Connect">
      <div class="body">
        <Command title={hints.filter(Boolean).join(" ")} text={words.map(quoted).join(" ")} />
      </div>
    </Card>
  );
}
