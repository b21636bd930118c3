// Isolates, pauses and kills the first node of `holdfast demo` with the buttons, and checks which requests still work.

const { inBrowser } = require("./browser");

const LOCAL = ["at ONE", "serializable read"];
const MAJORITY = ["at QUORUM", "linearizable read", "etcd put", "ZooKeeper", "PostgreSQL", "S3"];
const ALL = [...LOCAL, ...MAJORITY, "at ALL"];
const DURATION = /^[\d.]+ m?s$/;

inBrowser(async ({ page, role, see, press, screenshot }) => {
  const cell = (request, node) =>
    page
      .locator("tr", { hasText: request })
      .locator("td")
      .nth(1 + node);
  const answersOnly = async (node, requests) => {
    for (const request of ALL) await see(requests.includes(request) ? DURATION : "fails", cell(request, node));
  };
  const othersContinue = async () => {
    for (const node of [2, 3]) await answersOnly(node, [...LOCAL, ...MAJORITY]);
    await see(DURATION, cell("Kafka", 2).or(cell("Kafka", 3)));
  };
  const act = (action) => press(action, role("region", "Node 1"));

  for (const node of [1, 2, 3]) await answersOnly(node, ALL);
  await see("not the leader");
  const secondConsole = await role("region", "Node 2").getByRole("link").getAttribute("href");
  await page.goto(secondConsole);
  await see("The cluster is healthy.");
  await see("3 of 3");
  await see(/^cql [\d.]+ m?s$/, role("region", "Latency, 99th percentile"));
  await see("kafka 0", role("region", "Errors per second"));
  await screenshot("overview", 40_000);
  await page.goto(process.argv[2]);

  await act("isolate");
  await answersOnly(1, LOCAL);
  await othersContinue();
  await screenshot("demo");
  await act("pause");
  await answersOnly(1, []);
  await act("resume");
  await act("reconnect");
  await answersOnly(1, ALL);

  await act("kill");
  await answersOnly(1, []);
  await othersContinue();
  await page.goto(secondConsole);
  for (const text of [/^The cluster is not healthy: node 1 does not respond/, "What to do", "2 of 3", "down"])
    await see(text);
  await press("Switch theme");
  await screenshot("overview-node-killed", 20_000);

  await page.goto(process.argv[2]);
  await act("start");
  await answersOnly(1, ALL);
});
