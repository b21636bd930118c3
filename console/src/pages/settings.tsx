// Shows and changes the cluster-wide settings, and lists the listeners of the node.

import { post } from "../api";
import { useGet } from "../requests";
import { useSession } from "../session";
import { FormButton } from "../ui/dialog";
import { Card, Heading, Table } from "../ui/layout";
import { Await, Badge, Sentence } from "../ui/status";

interface Setting {
  name: string;
  value: number | string;
  default: number | string;
  /** `null` if the value is a name. */
  range: [number, number] | null;
  about: string;
}

export function Settings() {
  const { node, listeners } = useSession();
  const loaded = useGet<{ settings: Setting[] }>("settings");
  const row = ({ name, value, default: standard, range, about }: Setting) => [
    <div class="prose">
      <code>{name}</code>
      <p class="muted">
        <Sentence text={about} />
      </p>
    </div>,
    <>
      {value} {value !== standard && <Badge>changed</Badge>}
    </>,
    standard,
    <FormButton
      label="Change"
      submit={({ value }) => post(`settings/${name}/${encodeURIComponent(value || "default")}`).then(loaded.reload)}
    >
      <label>
        {name}
        {range ? (
          <input name="value" type="number" min={range[0]} max={range[1]} placeholder={`${standard}`} />
        ) : (
          <input name="value" />
        )}
      </label>
      <small>{range && `From ${range[0]} to ${range[1]}. `}An empty field restores the default.</small>
    </FormButton>,
  ];
  return (
    <>
      <Heading title="Settings" about="A change applies to all nodes, without a restart." />
      <Card title="Cluster-wide settings">
        <Await loaded={loaded}>
          {({ settings }) => <Table titles={["Setting", "Value", "Default", "Actions"]} rows={settings.map(row)} />}
        </Await>
      </Card>
      <Card title={`Listeners of node ${node}`}>
        <Table
          titles={["Protocol", "Address", "TLS"]}
          rows={listeners.map(({ protocol, address, tls }) => [protocol, <code>{address}</code>, tls])}
        />
      </Card>
    </>
  );
}
