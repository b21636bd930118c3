// Asks for the name and the password of a user.

import { logIn } from "../api";
import { Form } from "../ui/dialog";
import { Brand, Card } from "../ui/layout";

export function Login({ onLogin }: { onLogin: () => void }) {
  return (
    <main class="centered">
      <Brand />
      <Card title={`Log in to ${location.host}`}>
        <Form label="Log in" submit={({ name, password }) => logIn(name, password).then(onLogin)}>
          <label>
            Name
            <input name="name" autocomplete="username" required autofocus />
          </label>
          <label>
            Password
            <input name="password" type="password" autocomplete="current-password" required />
          </label>
        </Form>
      </Card>
      <small>
        No user yet? Run <code>holdfast user add NAME --superuser</code> on the node.
      </small>
    </main>
  );
}
