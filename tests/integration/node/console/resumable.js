// Uploads a file to GCS in two chunks, from a page of another origin. The argument is the URL of the listener `gcs`.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { chromium } = require("playwright-core");

const GCS = process.argv[2];
const BEGIN = `${GCS}/upload/storage/v1/b/pages/o?uploadType=resumable`;
const CHUNK = 256 << 10;

const json = (method, body, headers) => ({
  method,
  headers: { "content-type": "application/json", ...headers },
  body: JSON.stringify(body),
});

/** Runs in the page. Begins an upload unless it gets a session, and returns what the page can read of each answer. */
async function upload({ begin, session, chunk }) {
  session ??= (await fetch(...begin)).headers.get("location");
  const send = (range, bytes) =>
    fetch(session, { method: "PUT", headers: { "content-range": `bytes ${range}` }, body: new Uint8Array(bytes) });
  const first = await send(`0-${chunk - 1}/*`, chunk);
  const last = await send(`${chunk}-${chunk}/${chunk + 1}`, 1);
  return [first.status, first.headers.get("range"), Number((await last.json()).size)];
}

(async () => {
  const site = createServer((_, response) => response.end("<p>A shop")).listen(0, "127.0.0.1");
  await once(site, "listening");
  const origin = `http://127.0.0.1:${site.address().port}`;
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--disable-gpu"] });
  try {
    const page = await browser.newPage();
    await page.goto(origin);
    await fetch(`${GCS}/storage/v1/b`, json("POST", { name: "pages" }));
    const done = [308, `bytes=0-${CHUNK - 1}`, CHUNK + 1];

    // The page needs no rule for an upload that its server has begun.
    const session = (await fetch(BEGIN, json("POST", { name: "a" }, { origin }))).headers.get("location");
    assert.deepEqual(await page.evaluate(upload, { session, chunk: CHUNK }), done);

    const alone = () => page.evaluate(upload, { begin: [BEGIN, json("POST", { name: "b" })], chunk: CHUNK });
    await assert.rejects(alone, /Failed to fetch/);
    await fetch(`${GCS}/storage/v1/b/pages`, json("PATCH", { cors: [{ origin: [origin], method: ["PUT"] }] }));
    assert.deepEqual(await alone(), done);
  } finally {
    await browser.close();
    site.close();
  }
})();
