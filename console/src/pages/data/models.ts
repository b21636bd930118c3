// Lists the data models, and how their pages differ.

import type { IconName } from "../../ui/icon";

export interface Model {
  /** First part of the route. */
  name: string;
  title: string;
  about: string;
  icon: IconName;
  protocol: string;
  /** Title of the first list. */
  top: string;
  /** Beginning of each path in the API, which the route leaves out. */
  root?: string[];
  /** Position of the part of a path that consists of folders. */
  foldersAt?: number;
  /** Turns the beginning of a name into a part of a path, if the model can list names by their prefix. */
  escapePrefix?: (prefix: string) => string;
  /** Example of a statement, if the model has statements. */
  statement?: string;
}

export interface Place {
  model: Model;
  path: string[];
}

export const MODELS: Model[] = [
  {
    name: "sql",
    title: "SQL tables",
    about: "The tables of PostgreSQL clients.",
    icon: "database",
    protocol: "postgresql",
    top: "Databases",
    statement: "SELECT version();",
  },
  {
    name: "cql",
    title: "CQL tables",
    about: "The tables of Cassandra clients.",
    icon: "table",
    protocol: "cql",
    top: "Keyspaces",
    statement: "SELECT * FROM system.local;",
  },
  {
    name: "topics",
    title: "Topics",
    about: "The topics of Kafka clients. A partition shows its records as they arrive.",
    icon: "log",
    protocol: "kafka",
    top: "All topics",
    root: ["topics"],
  },
  {
    name: "groups",
    title: "Consumer groups",
    about: "The lag is the distance from a group's committed offsets to the ends of its partitions.",
    icon: "group",
    protocol: "kafka",
    top: "All groups",
    root: ["groups"],
  },
  {
    name: "buckets",
    title: "Buckets",
    about: "The objects of S3, Google Cloud Storage and HDFS clients.",
    icon: "bucket",
    protocol: "s3",
    top: "All buckets",
    foldersAt: 1,
    escapePrefix: (prefix) => prefix,
  },
  {
    name: "znodes",
    title: "Znodes",
    about: "The tree of ZooKeeper clients.",
    icon: "tree",
    protocol: "zookeeper",
    top: "Root",
    foldersAt: 0,
  },
  {
    name: "etcd",
    title: "etcd keys",
    about: "The keys of etcd clients, grouped at each slash.",
    icon: "key",
    protocol: "etcd",
    top: "All keys",
    foldersAt: 0,
    escapePrefix: (prefix) => prefix.replaceAll("%", "%25"),
  },
];

/** Returns the route of a path in the API. A root is the name of its model, and the rows of a group lead to topics. */
export const routeOf = (model: Model, path: string[]) => (model.root ? path : [model.name, ...path]);

/** Maximum number of folders in the breadcrumbs. */
const FOLDERS_MAX = 12;

/** Returns the steps from the first list to `path`. */
export function crumbs(model: Model, path: string[]): { title: string; path: string[] }[] {
  // A schema has no page of its own.
  if (model.name === "sql" && path.length === 3)
    return [...crumbs(model, [path[0]]), { title: `${path[1]}.${path[2]}`, path }];
  return path.flatMap((part, at) => {
    const step = (title: string, last: string) => ({ title, path: [...path.slice(0, at), last] });
    if (at !== model.foldersAt) return step(model.name === "topics" && at === 1 ? `partition ${part}` : part, part);
    // The path of a znode has a slash before each name. A prefix has one after each name.
    const folders = [...part.matchAll(model.name === "znodes" ? /\/([^/]+)/g : /(?!$)([^/]*)\/?/g)].slice(-FOLDERS_MAX);
    return folders.map((folder) => step(folder[1] || "/", part.slice(0, folder.index + folder[0].length)));
  });
}
