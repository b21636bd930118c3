// Shows and changes one user or role: its password, its grants and its memberships.

import { post } from "../api";
import { visible } from "../format";
import { link } from "../route";
import { FormButton } from "../ui/dialog";
import { Card, Heading, Table } from "../ui/layout";
import { Badge } from "../ui/status";

const PERMISSIONS = ["select", "modify", "create", "alter", "drop", "describe", "authorize"];
const RESOURCES = {
  "data:postgresql:DATABASE/*": "SQL tables",
  "keyspace:NAME": "CQL tables",
  "data:kafka:topic/NAME": "a topic",
  "data:kafka:group/NAME": "a consumer group",
  "data:objects:BUCKET/*": "a bucket",
  "znodes:/PATH": "znodes",
  "keys:PREFIX*": "keys of etcd",
  cluster: "nodes, settings and metrics",
};

export interface Role {
  name: string;
  superuser: boolean;
  login: boolean;
  member_of: string[];
  grants: { resource: string; permissions: string[] }[];
}

interface Props {
  role: Role;
  roles: Role[];
  change: (request: object) => Promise<void>;
}

export function PasswordField() {
  return (
    <label>
      Password
      <input name="password" type="password" autocomplete="new-password" required />
    </label>
  );
}

export function RolePage(props: Props) {
  const { name, login, superuser } = props.role;
  const about = login
    ? "This user has its own grants, and those of its roles."
    : "The members of this role have its grants.";
  const drop = () => props.change({ drop_role: { name } }).then(() => location.assign(link("users")));
  return (
    <>
      <Heading title={visible(name)} about={superuser ? "A superuser may do everything." : about}>
        {login && (
          <FormButton label="Set password" submit={({ password }) => post("access/password", { name, password })}>
            <PasswordField />
          </FormButton>
        )}
        <FormButton label="Drop" kind="danger" submit={drop}>
          <p>{visible(name)} will be dropped, and lose its grants, connections and locks.</p>
        </FormButton>
      </Heading>
      <Grants {...props} />
      <Memberships {...props} />
    </>
  );
}

function Grants({ role, change }: Props) {
  const grant = async ({ resource, ...checked }: Record<string, string>) => {
    const permissions = Object.keys(checked);
    if (permissions.length === 0) throw new Error("Choose at least one permission.");
    await change({ grant: { role: role.name, resource, permissions } });
  };
  const form = (
    <FormButton label="Grant" kind="primary" submit={grant}>
      <label>
        Resource
        <input name="resource" required />
      </label>
      <small>
        {Object.entries(RESOURCES).map(([example, about]) => (
          <p>
            <code>{example}</code> – {about}
          </p>
        ))}
      </small>
      <div class="row">
        {PERMISSIONS.map((name) => (
          <label class="row">
            <input type="checkbox" name={name} />
            {name}
          </label>
        ))}
      </div>
    </FormButton>
  );
  const rows = role.grants.map(({ resource, permissions }) => [
    <code class="clipped">{visible(resource)}</code>,
    <div class="row">
      {permissions.map((name) => (
        <Badge>{name.toLowerCase()}</Badge>
      ))}
    </div>,
    <FormButton
      label="Revoke"
      kind="danger"
      submit={() => change({ revoke: { role: role.name, resource, permissions } })}
    >
      <p>{visible(`${role.name} will lose its own permissions on ${resource}.`)}</p>
    </FormButton>,
  ]);
  return (
    <Card title="Grants" tools={form}>
      <Table titles={["Resource", "Permissions", "Actions"]} rows={rows} empty="No grants." />
    </Card>
  );
}

function Memberships({ role: { name: member, member_of }, roles, change }: Props) {
  const others = roles.filter(({ name }) => name !== member && !member_of.includes(name));
  const form = others.length > 0 && (
    <FormButton label="Join role" submit={({ role }) => change({ grant_role: { role, member } })}>
      <label>
        Role
        <select name="role" required>
          <option />
          {others.map(({ name }) => (
            <option value={name}>{visible(name)}</option>
          ))}
        </select>
      </label>
    </FormButton>
  );
  const rows = member_of.map((role) => [
    <a class="clipped" href={link("users", role)}>
      {visible(role)}
    </a>,
    <FormButton label="Leave" kind="danger" submit={() => change({ revoke_role: { role, member } })}>
      <p>{visible(`${member} will lose the grants of ${role}.`)}</p>
    </FormButton>,
  ]);
  return (
    <Card title="Member of" tools={form}>
      <Table titles={["Role", "Actions"]} rows={rows} empty="No roles." />
    </Card>
  );
}
