// SPDX-License-Identifier: Apache-2.0

// Usage: node browser.mjs CONSOLE-LINK CHROMIUM. console_test.go prepares the service.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { after, afterEach, test } from "node:test";

/** Unlike import, require searches NODE_PATH. @type {typeof import("playwright-core")} */
const { chromium } = createRequire(import.meta.url)("playwright-core");

const [link, executablePath] = process.argv.slice(2);
const [base, token] = link.split("#token=");
const markup = "<img src=x onerror=alert()>";

const browser = await chromium.launch({
  executablePath,
  args: ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});
const page = await browser.newPage();
page.setDefaultTimeout(120_000);
after(() => browser.close());

/** Script errors and violations of the content security policy. @type {string[]} */
const errors = [];
page.on("pageerror", (error) => errors.push(error.message));
page.on("console", (message) => {
  if (message.type() === "error" && !message.text().startsWith("Failed to load resource")) errors.push(message.text());
});
afterEach(() => assert.deepEqual(errors.splice(0), []));

/** @param {string} route */
const open = (route) => page.goto(`${base}#/${route}`);
/** @param {string | RegExp} text */
const see = (text) => page.getByText(text, { exact: true }).first().waitFor();
/** @param {string} name */
const follow = (name) => page.getByRole("link", { name }).click();
/** @param {string} name @param {import("playwright-core").Locator} within */
const click = (name, within = page.locator("body")) => within.getByRole("button", { name }).click();
/** @param {string} hasText */
const row = (hasText) => page.locator("tr", { hasText });
const dialog = page.getByRole("dialog");
const groupCounts = () => page.locator("td strong").allTextContents();

test("asks for the token until it is right", async () => {
  await page.goto(base);
  await page.getByLabel("Token").fill("wrong €");
  await click("Sign in");
  await see(/token was not accepted/);
  await page.getByLabel("Token").fill(token);
  await page.keyboard.press("Enter");
  await see("ready");
});

test("takes the token from the link and removes it from the address", async () => {
  await page.evaluate(() => sessionStorage.clear());
  await page.goto("about:blank");
  await page.goto(link);
  await see("ready");
  assert.equal(await page.evaluate(() => location.href), base);
});

test("pauses and resumes by keyboard, and keeps the focus across refreshes", async () => {
  await page.getByRole("link", { name: "orders on in" }).focus();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await see("paused");
  await see("Resume");
  await page.keyboard.press("Enter");
  await see("Pause");
});

test("explains a subscription and describes its plugin", async () => {
  await follow("orders on in");
  await row("success")
    .getByText(/shipped/)
    .first()
    .waitFor();
  await follow("Plugins");
  await see("up");
  await page.locator("dl div", { hasText: "Lacks" }).getByText("acks", { exact: true }).waitFor();
});

test("shows held keys as text, and releases them", async () => {
  await follow("Retries");
  await see("bank is busy");
  await see("(hex) ff00");
  const counts = page.locator("section", { hasText: "Local retries" }).locator("td");
  assert.deepEqual(await counts.allTextContents(), ["payments on in", "1", "2", "3"]);
  await follow(`${markup}?&#`);
  await see("Matching retries");
  assert.equal(await row('{"payment"').count(), 3);
  assert.equal(await page.locator("main img").count(), 0);
  await click("Run now", row("A retry, due"));
  await see("No retries in the journal");

  await follow("Show all retries");
  await follow("dead letter #10001");
  await click("Delete");
  await click("Delete", dialog);
  await see("This dead letter is no longer stored");
});

test("runs a waiting retry now", async () => {
  await follow("Retries");
  await click("Run now", row('{"waiting":true}'));
  await see("No retries in the journal");
});

test("groups 10,000 dead letters and pages through a group", async () => {
  await open("dead-letters");
  await see("10,000 dead letters");
  assert.deepEqual(await groupCounts(), ["5,000", "3,000", "2,000"]);
  await follow("unknown address");
  await follow("Next page");
  await see("First page");
  assert.equal(await page.locator("tbody tr").count(), 50);
  assert.equal(await page.locator("tbody code").first().textContent(), '{"order":105}');
});

test("shows markup as text and hides credentials", async () => {
  await open("dead-letters/show?id=1");
  for (const text of [`${markup}\\u202e`, `first ${markup}`, markup, "(redacted)"]) await see(text);
  assert.equal(await page.locator("main img").count(), 0);
});

test("shows the start of a large binary payload, and JSON without rounding", async () => {
  await open("dead-letters/show?id=2");
  await see(/2,097,152 bytes. Only the start/);
  assert.match(await page.locator("pre").innerText(), /^0000 {2}(ff 41 ){8} (\.A){8}\n/);
  await open("dead-letters/show?id=3");
  await see('{"id":9007199254740993}');
});

test("replays one group", async () => {
  await open("dead-letters");
  await click("Replay", row("warehouse timed out"));
  await click("Replay", dialog);
  await see("2,000 of 2,000 succeeded, 0 failed");
  await see("8,000 dead letters");
  assert.deepEqual(await groupCounts(), ["5,000", "3,000"]);
});

test("deletes a group only after confirmation", async () => {
  await click("Delete", row("unknown address"));
  await see("Delete 5,000 dead letters?");
  await page.keyboard.press("Enter"); // the focus starts on Cancel
  await click("Delete", row("cannot parse"));
  await click("Delete", dialog);
  await see("5,000 dead letters");
  assert.deepEqual(await groupCounts(), ["5,000"]);
});

test("lists replicas as text, and says what a pause applies to", async () => {
  const now = new Date().toISOString();
  const replicas = [
    { name: "web-1:7", started: now, seen: now, self: true },
    { name: `${markup}\u202e`, started: now, seen: now },
  ];
  const status = await (await page.waitForResponse(/v1\/status/)).json();
  await page.route(/v1\/status/, (route) => route.fulfill({ json: { ...status, replicas, outbox: 10_000 } }));
  await open("subscriptions");
  for (const text of [`${markup}\\u202e`, "Outbox: 10,000 or more waiting", /apply to all replicas/]) await see(text);
  await row("web-1:7").getByText("this replica").waitFor();
  assert.equal(await page.locator("main img").count(), 0);
  await page.unrouteAll({ behavior: "wait" });
});

test("follows the system theme until it is switched", async () => {
  const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const light = await background();
  await page.emulateMedia({ colorScheme: "dark" });
  assert.notEqual(await background(), light);
  await click("Switch theme");
  await page.reload();
  assert.equal(await background(), light);
});

test("reports a lost connection and recovers", async () => {
  await page.context().setOffline(true);
  await see("offline");
  await page.context().setOffline(false);
  await see("ready");
});

test("computes rates from counters, also across a restart", async () => {
  const blank = await browser.newPage();
  await blank.goto(`${base}livez`); // the same origin, without a console that records samples
  const labels = await blank.evaluate(async (url) => {
    const { record, sparkline } = await import(url);
    return [100, 150, 0].map((acked, i) => {
      performance.now = () => i * 2000;
      record({ endpoints: [{ subscriptions: [{ counters: { acked, retried: 0, dead_lettered: 0 } }] }] });
      return sparkline().textContent;
    });
  }, `${base}rates.js`);
  assert.deepEqual(labels, ["–", "25/s", "0/s"]);
});
