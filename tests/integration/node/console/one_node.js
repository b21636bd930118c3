// Uses every page on one node with the data of `http_api/console_sample.py`. Asks the caller to kill and restart the node.
// Arguments: URL, and the folder with the programs of the Python environment.

const assert = require("node:assert/strict");
const { execSync, spawnSync } = require("node:child_process");
const { randomBytes } = require("node:crypto");
const { mkdtempSync, readFileSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { inBrowser } = require("./browser");

const MARKUP = "<img src=x onerror=alert('x')>";

inBrowser(async (controls) => {
  for (const step of [overview, hostileValues, sql, kafka, objects, clients, settings, backups, appearance, outage])
    await step(controls);
});

async function overview({ page, role, see, follow }) {
  for (const text of ["The cluster is healthy.", "1 of 1", /B free of/, "No data is moving between nodes."])
    await see(text);
  await see(/^kafka/, role("region", "Requests per second"));

  // Known answers test the arithmetic, and a move, which a single node never has.
  await follow("Settings");
  let readings = 0;
  await page.route("**/metrics", (route) => route.fulfill({ body: metrics(++readings) }));
  const move = { name: "shop", stage: "copying", copied: 12, ranges: 64, seconds_left: 960, waits_for: [] };
  await page.route("**/tables", (route) => route.fulfill({ json: { keyspaces: [move] } }));
  await follow("Overview");
  await see("cql 15 ms", role("region", "Latency, 99th percentile"));
  await see(/^cql [1-9]/, role("region", "Errors per second"));
  await see("12 of 64 ranges copied");
  await page.unrouteAll();
}

/** Returns metrics in which each round has 98 requests of up to 10 ms, and two of up to 20 ms. Earlier ones were slow. */
function metrics(rounds) {
  const line = (name, label, value) => `holdfast_protocol_${name}{protocol="cql",op="query"${label}} ${value}\n`;
  const bucket = (bound, value) => line("request_duration_seconds_bucket", `,le="${bound}"`, value);
  return [
    line("requests_total", "", 500 + 100 * rounds),
    line("errors_total", ',kind="invalid"', 50 * rounds),
    bucket(0.01, 98 * rounds),
    bucket(0.02, 100 * rounds),
    bucket("+Inf", 500 + 100 * rounds),
  ].join("");
}

async function hostileValues({ page, role, see, follow, press, screenshot }) {
  const places = {
    "sql-values": ["SQL tables", "postgres", MARKUP],
    cql: ["CQL tables", "shop", "reviews"],
    topic: ["Topics", "orders", "0"],
    znodes: ["Znodes", "/shop"],
    etcd: ["etcd keys", "shop/"],
  };
  for (const [name, links] of Object.entries(places)) {
    await follow(...links);
    for (const text of [/x00fffe$/, MARKUP, "1 MB"]) await see(text, role("table"));
    assert.equal(await page.locator("main img").count(), 0);
    assert.ok((await page.innerText("main")).length < 10_000);
    await see(/127\.0\.0\.1/, role("region", "Connect"));
    await screenshot(name);
  }
  await press(/1 MB/);
  await see("x".repeat(1024), role("dialog", "The beginning of 1 MB"));
  await page.keyboard.press("Escape");
  await role("searchbox", "Filter by prefix").fill("bin");
  for (const text of ["1 row", "binary"]) await see(text);
}

async function sql({ role, see, follow, press, execute, screenshot }) {
  await follow("SQL tables", "postgres", "orders");
  await see("customer-50");
  await screenshot("sql");
  for (const [button, customer] of [
    ["Next", 51],
    ["Next", 120],
    ["Previous", 100],
  ]) {
    await press(button);
    await see(`customer-${customer}`);
  }
  await execute("SELECT sum(id) + 9007199254740993 AS exact, 'a' || chr(8238) AS reversing FROM orders");
  await see("9007199254748253");
  await see("a\\u202e");
  await screenshot("sql-query", 1000);
  await execute("SELECT * FROM missing");
  await see(/"missing" does not exist/, role("alert"));
}

async function kafka({ page, see, follow, submit, screenshot }) {
  await follow("Consumer groups", "billing");
  for (const offsetOrLag of ["21", "42"]) await see(offsetOrLag);
  await screenshot("group");
  await follow("orders");
  await see("order-59");
  const data = { path: [], text: `INSERT INTO kafka."orders" (value) VALUES ('just arrived')` };
  await page.request.post(`${process.argv[2]}data/postgresql/statements`, {
    data,
    headers: { "x-holdfast-order": "1" },
  });
  await see("just arrived");
  await submit("Go to offset", { Offset: "3" });
  await see("order-3");
}

async function objects({ page, role, see, follow, press, submit, screenshot }) {
  await follow("Buckets", "files", `${MARKUP}/`);
  for (const nameOrSize of ["long", "1 MB"]) await see(nameOrSize);
  const file = { name: "ü #1 &+%.html", mimeType: "text/html", buffer: randomBytes(300_000) };
  await submit("Upload", { Files: file });
  const [download] = await Promise.all([page.waitForEvent("download"), press("Download", role("row", /300 kB/))]);
  assert.equal(download.suggestedFilename(), file.name);
  assert.ok(readFileSync(await download.path()).equals(file.buffer));
  const command = await role("region", "Connect").locator("pre").innerText();
  assert.equal(execSync(`printf '\\n%s' ${command}`).toString().split("\n").at(-1), `s3://files/${MARKUP}/`);
  await screenshot("bucket");
  await role("searchbox", "Filter by prefix").fill("ü #1 &+%");
  for (const text of ["1 row", file.name]) await see(text);
}

/** Runs the commands under "Connect". The Python environment has cqlsh and etcdctl; the other clients are optional. */
async function clients({ page, role, see }) {
  const commands = [
    ["sql/postgres", "psql", "-c 'TABLE orders'", /customer-120/],
    ["cql/shop", "cqlsh", "-e 'SELECT photo FROM reviews'", /0x00fffe/],
    ["topics/orders/0", "kcat", "-c 1", /"order": 0/],
    ["buckets/files", "aws", "", /PRE <img/],
    ["znodes/%2Fshop", "zkCli.sh", "", /binary, long/],
    ["etcd/shop%2F", "etcdctl", "| head -c 1000", /shop\/binary/],
  ];
  // cqlsh keeps its history in the home folder.
  const env = { PATH: `${process.argv[3]}:${process.env.PATH}`, HOME: mkdtempSync(`${tmpdir()}/console-`) };
  for (const [route, client, more, expected] of commands) {
    await page.goto(`${process.argv[2]}#/${route}`);
    await see(new RegExp(`^${client} `));
    const command = `${await role("region", "Connect").locator("pre").innerText()} ${more}`;
    const { status, stdout, stderr } = spawnSync(command, { shell: true, env, encoding: "utf8", timeout: 90_000 });
    if (status === 127 && client !== "cqlsh") console.error(`${client} is not installed, so its command is not checked`);
    else assert.match(stdout, expected, `${command}\n${stdout}${stderr}`);
  }
  rmSync(env.HOME, { recursive: true });
}

async function settings({ role, see, follow, submit, screenshot }) {
  await follow("Settings");
  await submit("Change", { "groups.voters": "5" }, role("row", /^groups\.voters/));
  await see("5 changed");
  await screenshot("settings");
}

async function backups({ page, see, follow, press, submit, screenshot }) {
  await follow("Restore points");
  await submit("Save snapshot", { Name: "before-test" });
  await see("before-test");
  await see("complete");
  await screenshot("restore-points");
  await submit("Delete", {});
  await see(/^No snapshots/);
  await press("How to restore", page.locator("tbody tr").last());
  await see(/^holdfast restore .* --at \d{4}-/);
  await press("Close");
}

/** Checks both themes, and uses a narrow screen with the keyboard. */
async function appearance({ page, role, see, press, screenshot }) {
  const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const light = await background();
  await page.emulateMedia({ colorScheme: "dark" });
  assert.notEqual(await background(), light);
  await press("Switch theme");
  assert.equal(await background(), light);

  const wide = page.viewportSize();
  await page.setViewportSize({ width: 375, height: 740 });
  await role("button", "Menu").focus();
  for (const key of ["Enter", "Tab", "Enter"]) await page.keyboard.press(key);
  await see(/B free of/);
  assert.deepEqual(await page.evaluate(() => [document.activeElement.tagName, document.body.scrollWidth]), [
    "MAIN",
    375,
  ]);
  await screenshot("narrow", 5000);
  await page.setViewportSize(wide);
}

async function outage({ page, see, screenshot }) {
  console.log("kill");
  await see(/^The node at .* does not answer/);
  assert.doesNotMatch(await page.innerText("body"), /healthy|1 of 1|per second/);
  await screenshot("node-dead");
  console.log("restart");
  await see("The cluster is healthy.");
}
