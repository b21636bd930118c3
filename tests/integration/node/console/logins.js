// Lets a superuser create the user `ann`, who then logs in. Asks the caller to drop her. Arguments: URL NAME PASSWORD.

const assert = require("node:assert/strict");
const { inBrowser } = require("./browser");

const [url, admin, password] = process.argv.slice(2);

inBrowser(async ({ page, role, see, follow, press, submit, execute, screenshot }) => {
  const logIn = async (name, password) => {
    await role("textbox", "Name").fill(name);
    await page.getByLabel("Password").fill(password);
    await page.keyboard.press("Enter");
  };
  await logIn(admin, "wrong");
  await role("alert").waitFor();
  await screenshot("login");
  await logIn(admin, password);

  await follow("CQL tables");
  for (const keyspace of ["shop", "payroll"]) {
    await execute(
      `CREATE KEYSPACE ${keyspace} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}`,
    );
    await execute(`CREATE TABLE ${keyspace}.notes (note text PRIMARY KEY)`);
    await execute(`INSERT INTO ${keyspace}.notes (note) VALUES ('a note of ${keyspace}')`);
    await see(keyspace);
  }

  await follow("Users and grants");
  await submit("Add role", { Name: "staff" });
  await submit("Add user", { Name: "ann", Password: password });
  await see("ann");
  await screenshot("users");
  await follow("ann");
  await submit("Grant", { Resource: "keyspace:payroll", select: true });
  await press("Join role");
  await role("combobox").selectOption("staff");
  await screenshot("grants");
  await press("Join role", role("dialog"));
  await submit("Revoke", {});
  await follow("staff");
  await role("heading", "staff").waitFor();
  await submit("Grant", { Resource: "keyspace:shop", select: true });
  await press(`Log out ${admin}`);

  await logIn("ann", password);
  await follow("CQL tables");
  await see("shop");
  assert.doesNotMatch(await page.innerText("body"), /payroll|Overview|Settings/);
  await follow("shop", "notes");
  await see("a note of shop");
  await page.goto(`${url}#/cql/payroll/notes`);
  await see(/permission/, role("alert"));
  await execute("TRUNCATE shop.notes");
  await see(/permission/, role("region", "Query"));

  console.log("drop");
  await role("button", "Log in").waitFor();
});
