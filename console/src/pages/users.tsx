// Lists and creates users and roles.

import { post } from "../api";
import { count, visible } from "../format";
import { useGet } from "../requests";
import { link } from "../route";
import { useSession } from "../session";
import { FormButton } from "../ui/dialog";
import { Card, Heading, Table } from "../ui/layout";
import { Await, Badge, Notice } from "../ui/status";
import { PasswordField, type Role, RolePage } from "./role";

export function Users({ selected }: { selected?: string }) {
  const { user } = useSession();
  const loaded = useGet<{ roles: Role[] }>("access");
  const change = (request: object) => post("access", request).then(loaded.reload);
  const roles = loaded.data?.roles ?? [];
  const role = roles.find((role) => role.name === selected);
  if (role) return <RolePage role={role} roles={roles} change={change} />;
  const addUser = async ({ name, password, superuser }: Record<string, string>) => {
    await change({ create_role: { name, login: true, superuser: Boolean(superuser) } });
    await post("access/password", { name, password }).catch((error) => {
      throw new Error(`The user was added without a password: ${error.message}`);
    });
  };
  return (
    <>
      <Heading title="Users and grants" about="A user has the same name, password and grants in all protocols.">
        <FormButton label="Add role" submit={({ name }) => change({ create_role: { name } })}>
          <label>
            Name
            <input name="name" required />
          </label>
        </FormButton>
        <FormButton label="Add user" kind="primary" submit={addUser}>
          <label>
            Name
            <input name="name" autocomplete="off" required />
          </label>
          <PasswordField />
          <label class="row">
            <input name="superuser" type="checkbox" />
            Superuser, who may do everything
          </label>
        </FormButton>
      </Heading>
      {!user && (
        <Notice tone="warning" title="This node does not ask for a login.">
          <p>
            Start it with <code>--set auth.required=true</code> to apply the grants to all clients.
          </p>
        </Notice>
      )}
      <Card title="Users and roles">
        <Await loaded={loaded}>
          {() => (
            <Table titles={["Name", "Kind", "Member of", "Own grants"]} rows={roles.map(row)} empty="No users yet." />
          )}
        </Await>
      </Card>
    </>
  );
}

function row(role: Role) {
  return [
    <a class="clipped" href={link("users", role.name)}>
      {visible(role.name)}
    </a>,
    <Badge>{role.superuser ? "superuser" : role.login ? "user" : "role"}</Badge>,
    <span class="clipped">{visible(role.member_of.join(", ")) || "–"}</span>,
    role.superuser ? "everything" : count(role.grants.length, "resource"),
  ];
}
