// Runs a test in Chromium. The test also fails if the page throws an error, opens an alert, violates its content
// security policy, or sends a request to another host.

const assert = require("node:assert/strict");
const { chromium } = require("playwright-core");

const LIMIT_MS = 90_000;

/** Opens the URL in the first argument of the program, and calls `test` with the functions that use the page. */
exports.inBrowser = async (test) => {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ["--disable-gpu", "--disable-quic"],
  });
  const page = await browser.newPage({ viewport: { width: 1360, height: 860 } });
  const faults = watch(page);
  page.setDefaultTimeout(LIMIT_MS);
  try {
    const response = await page.goto(process.argv[2]);
    assert.match(response.headers()["content-security-policy"], /default-src 'none'.*frame-ancestors 'none'/);
    await test(controls(page));
    assert.deepEqual(faults, []);
  } catch (error) {
    console.error(await page.innerText("body"), faults, error);
    process.exitCode = 1;
  } finally {
    await browser.close();
  }
};

function watch(page) {
  const faults = [];
  page.on("pageerror", (error) => faults.push(error));
  page.on("dialog", (dialog) => faults.push(`alert: ${dialog.message()}`) && dialog.dismiss());
  page.on("console", (message) => /Content.Security.Policy/i.test(message.text()) && faults.push(message.text()));
  const opened = new Set();
  page.on("request", (request) => {
    const url = new URL(request.url());
    if (request.isNavigationRequest()) opened.add(url.origin);
    else if (!opened.has(url.origin)) faults.push(`request to ${url}`);
  });
  return faults;
}

function controls(page) {
  const role = (role, name, parent = page) => parent.getByRole(role, { name, exact: true });
  const press = (name, parent) => role("button", name, parent).click();
  return {
    page,
    role,
    press,
    see: (text, parent = page) => parent.getByText(text, { exact: true }).filter({ visible: true }).first().waitFor(),
    async follow(...names) {
      for (const name of names) await role("link", name).click();
    },
    /** Opens the dialog of a button, fills its fields, and submits it. The value `true` checks a box. */
    async submit(button, fields, parent) {
      await press(button, parent);
      const dialog = role("dialog", button);
      for (const [label, value] of Object.entries(fields)) {
        const field = dialog.getByLabel(label, { exact: true });
        await (value === true ? field.check() : value.buffer ? field.setInputFiles(value) : field.fill(value));
      }
      await press(button, dialog);
      await dialog.waitFor({ state: "detached" });
    },
    async execute(statement) {
      await role("textbox", "Statement").fill(statement);
      await Promise.all([page.waitForResponse(/statements$/), page.keyboard.press("Control+Enter")]);
      await page.locator("[aria-busy=true]").waitFor({ state: "detached" });
    },
    /** Saves a picture if `HOLDFAST_SCREENSHOTS` names a folder. `afterMs` lets the charts fill. */
    async screenshot(name, afterMs = 0) {
      if (!process.env.HOLDFAST_SCREENSHOTS) return;
      await page.mouse.move(0, 0);
      await page.waitForTimeout(afterMs);
      await page.screenshot({ path: `${process.env.HOLDFAST_SCREENSHOTS}/${name}.png`, fullPage: true });
    },
  };
}
