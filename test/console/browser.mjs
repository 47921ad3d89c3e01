// SPDX-License-Identifier: Apache-2.0

// Usage: node browser.mjs CONSOLE-LINK CHROMIUM READ-TOKEN LOG-LINE PROXY-URL. console_test.go prepares the service.

import assert from "node:assert/strict";
import { test } from "node:test";
import { args, base, browser, click, dialog, follow, link, open, page, row, search, see, token } from "./page.mjs";

const [readToken, logLine, proxyURL] = args;
const markup = "<img src=x onerror=alert()>";
const scheduleName = `${markup}/../a,b?&#%2F${"x".repeat(200)}`;

/** @param {string} name */
const followProblem = (name) => page.locator("#problems").getByRole("link", { name }).click();
const groupCounts = () => page.locator("td strong").allTextContents();
const getStatus = async () => (await fetch(`${base}api/v1/status`, { headers: { "Longshore-Token": token } })).json();
/** Replaces fields of the status until the routes are removed. @param {object} fields may be changed later */
const mockStatus = async (fields) => {
  const status = await getStatus();
  await page.route(/v1\/status/, (route) => route.fulfill({ json: { ...status, ...fields } }));
};
/** @param {string} kind @param {object} fields */
const problem = (kind, fields = {}) => ({
  kind,
  headline: `${kind} ${markup}`,
  since: new Date().toISOString(),
  impact: "Orders wait.",
  advice: "Repair it.",
  ...fields,
});
const replica = (name = "web-1:7", self = true) => ({ name, started: new Date(), seen: new Date(), self });

test("asks for the token until it is right, behind a proxy with Basic authentication", async () => {
  await page.goto(`${proxyURL}#token=stale`);
  await see(/token was not accepted/);
  await page.getByLabel("Token").fill("wrong €");
  await Promise.all([
    page.waitForResponse((r) => r.request().headers()["longshore-token"] === "wrong??"),
    click("Sign in"),
  ]);
  await page.getByLabel("Token").fill(token);
  await page.keyboard.press("Enter");
  await click("Pause", row("invoices"));
  await click("Resume");
  await see("Resumed invoices.");
});

test("takes the token from the link and removes it from the address", async () => {
  await page.goto(link);
  await see(/^\d+ problems?$/);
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

test("finds a dead letter by the ID in the log, edits it and replays it", async () => {
  const id = logLine.match(/message_id=(\w+)/)?.[1];
  for (const text of [logLine, `{"message_id":"${id}","a":1}`, `"${id}"`, ` ${id} `]) {
    await open("plugins");
    await see("up");
    await search(text);
    await see(new RegExp(`^Messages with the (whole text, or the ID|key, ID or text) ${id}$`));
    await row('"invoice":7').waitFor();
  }
  await follow("10002");
  for (const currency of ["USD", "EUR"]) {
    await click("Edit");
    await dialog.getByLabel("Payload").fill(`{"invoice":7,"currency":"${currency}"}`);
    await click("Save and replay", dialog);
    if (currency === "USD") {
      await see("Failed replays");
      await page.locator("section", { hasText: "Original message" }).getByText("???").waitFor();
    }
  }
  await see("This dead letter is no longer stored");
});

test("fits every page on a phone", async (t) => {
  await page.setViewportSize({ width: 360, height: 740 });
  t.after(() => page.setViewportSize({ width: 1280, height: 720 }));
  // Only the first problem is open, so add one that is closed.
  const { problems } = await getStatus();
  const closed = problem("broker", { headline: "This headline is too long for one line on a phone" });
  await mockStatus({ problems: [...problems, closed] });
  t.after(() => page.unrouteAll({ behavior: "wait" }));
  const pages = ["subscriptions", "subscriptions/show?endpoint=in&subscription=orders", "plugins", "retries"];
  pages.push("retries/show?id=4", "dead-letters", "dead-letters/group?group=1", "dead-letters/show?id=2");
  pages.push("search?q=payment", "scheduled", `scheduled/show?${new URLSearchParams({ id: `name:${scheduleName}` })}`);
  for (const route of pages) {
    await open(route);
    await page.locator("main section").first().waitFor();
    const outside = await page.evaluate(() =>
      [...document.querySelectorAll("body *:not(path)")]
        .filter((e) => e.getBoundingClientRect().right > document.documentElement.clientWidth)
        .map((e) => e.outerHTML.slice(0, 80)),
    );
    assert.deepEqual(outside, [], route);
    const sizes = await page.locator("td .id a").evaluateAll((all) => all.map((a) => a.getBoundingClientRect()));
    assert.ok(
      sizes.every(({ width, height }) => Math.min(width, height) >= 24),
      `an ID is too small to tap in ${route}`,
    );
  }
});

test("offers no actions to the read-only token", async () => {
  await page.goto(`${base}#token=${readToken}`);
  await see("read-only");
  for (const route of [
    "subscriptions",
    "retries",
    "scheduled/show?id=name:timeout-7",
    "dead-letters",
    "dead-letters/group?group=1",
    "dead-letters/show?id=1",
  ]) {
    await open(route);
    await page.locator("main section").first().waitFor();
    assert.equal(await page.locator("main :is(button:not(.copy), input):visible").count(), 0, route);
  }
  await page.goto(link);
  await see("Pause");
});

test("finds a waiting retry by its message ID, and shows its history", async () => {
  await open("retries/show?id=4");
  await row("bank is busy").getByText("1", { exact: true }).waitFor();
  await page.locator("dd a").click();
  await see("because attempt 1 has failed");
  await row("for longshore retries").getByRole("link", { name: "4", exact: true }).waitFor();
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
  await follow("dead letter 10001");
  await see(/Later messages of this key wait .*: 1 so far/);
  await click("Delete");
  await click("Delete", dialog);
  await see("This dead letter is no longer stored");
});

test("shows what retries await in place of their due time", async () => {
  const text = { encoding: "text", data: "k", size: 1 };
  const shared = { endpoint: "in", subscription: "orders", awaits: "uplink", due: new Date(0).toISOString() };
  const lists = {
    retries: { id: "1", state: "waiting", local: true, attempt: 0, payload: text },
    "held-keys": { key: text, held: 1, retry: "1" },
    waits: { retries: 7 },
  };
  for (const [name, fields] of Object.entries(lists)) {
    await page.route(new RegExp(`v1/${name}`), (route) =>
      route.fulfill({ json: { items: [{ ...shared, ...fields }] } }),
    );
  }
  await open("retries");
  await see("awaits uplink");
  await see("A publish to uplink");
  const counts = page.locator("section", { hasText: "Waiting for a destination" }).locator("td");
  assert.deepEqual(await counts.allTextContents(), ["orders on in", "uplink", "7"]);
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("cancels one waiting retry and runs another now", async () => {
  await follow("Retries");
  await click("Cancel", row('{"unwanted":true}'));
  await click("Discard message", dialog);
  await see("The retry was cancelled.");
  await click("Run now", row('{"waiting":true}'));
  await see("No retries in the journal");
});

test("finds scheduled messages by message ID and by name, sends one now and cancels another", async () => {
  await search('message_id="timer"');
  await row("scheduled for shipped").getByText(scheduleName).waitFor();
  await follow("Scheduled 2");
  await see("2 scheduled in the journal");
  await page.getByLabel("Name").fill("name:timeout-7");
  await click("Find");
  await see("Matching message");
  await row("timeout-7").waitFor();
  await page.getByLabel("Name").fill(scheduleName);
  await click("Find");
  await row(scheduleName).waitFor();
  assert.equal(await page.locator("tbody tr").count(), 1);
  await follow(scheduleName);
  await see("Scheduled message");
  await click("Send now");
  assert.equal(await page.locator(":is(main, dialog) img").count(), 0);
  await click("Send now", dialog);
  await see("This message is no longer scheduled");

  await follow("Show all scheduled messages");
  await click("Cancel", row("timeout-7"));
  await click("Discard message", dialog);
  await see("No scheduled messages in the journal");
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

test("shows an event's type, origin, key and framed JSON, and a tombstone", async () => {
  await open("dead-letters/group?group=1");
  for (const text of ['(schema 100001) {"name":"Zoë"}', `Type: ${markup}`, "Key: customer-7", "(tombstone)"])
    await see(text);
  await open("dead-letters/show?id=21");
  for (const text of [markup, "partition 3, offset 42", /Schema ID 100001/, /"name": "Zoë"/]) await see(text);
  assert.equal(await page.locator("main img").count(), 0);
});

test("sends only what was edited, with its line endings and frame, and keeps the input after an error", async () => {
  await page.route(/\/edit$/, (route) => route.fulfill({ status: 400, json: { error: markup } }));
  /** @param {number} id @param {string} label @param {(old: string) => string} change */
  const edit = async (id, label, change, dropFrame = false) => {
    await open(`dead-letters/show?id=${id}`);
    await see(`Dead letter ${id}`);
    await click("Edit");
    await click("Add header", dialog);
    const field = dialog.getByLabel(label);
    await field.fill(change(await field.inputValue()));
    if (dropFrame) await dialog.getByLabel("Keep the frame").uncheck();
    const sent = page.waitForRequest(/\/edit$/);
    await click("Save and replay", dialog);
    await dialog.getByRole("alert").getByText(markup).waitFor();
    await page.keyboard.press("Escape");
    await dialog.waitFor({ state: "hidden" });
    const { edited, ...changes } = (await sent).postDataJSON();
    assert.equal(edited, "");
    return changes;
  };
  const value = (/** @type {string} */ data, encoding = "text") => ({ encoding, data });
  assert.deepEqual(await edit(1, "Value of note", () => "new"), { headers: { note: value("new") } });
  assert.deepEqual(await edit(2, "Value of token", () => "new"), { headers: { token: value("new") } });
  assert.deepEqual(await edit(11, "Payload", (old) => `${old}c`), { payload: value("a\r\nbc"), headers: {} });
  assert.deepEqual(await edit(12, "Payload", (old) => `${old}ff`), {
    payload: value("610d0a620aff", "hex"),
    headers: {},
  });
  assert.deepEqual((await edit(21, "Payload", () => '"ë"')).payload, value("00000186a122c3ab22", "hex"));
  assert.equal((await edit(21, "Payload", (old) => old, true)).payload.data, '{"name":"Zoë"}');
  await page.unrouteAll({ behavior: "wait" });
});

test("scans once for a search, however often the page refreshes, and can cancel it", async () => {
  let scans = 0;
  page.on("request", (request) => request.url().includes("v1/find") && scans++);
  await page.route(/v1\/find/, () => {}, { times: 1 }); // the first scan never ends
  await Promise.all([page.waitForRequest(/v1\/find/), search(markup)]);
  await Promise.all([page.waitForEvent("requestfailed"), click("Cancel search")]);
  await see("The search was cancelled.");
  await search(markup);
  await see("9993");
  await see(/^Found 50 among/);
  const scansOfThePage = scans;
  await page.waitForResponse(/ids=/);
  await page.waitForResponse(/ids=/);
  assert.equal(scans, scansOfThePage);
  assert.equal(await page.locator("main img").count(), 0);
  await follow("Next page");
  await see("First page");
});

test("exports, deletes and imports the selected dead letters", async () => {
  await search("in order 999");
  await page.getByLabel("Select all").check();
  await see("3 selected");
  await page.getByLabel("Select 9991").uncheck();
  const [file] = await Promise.all([page.waitForEvent("download"), click("Export")]);
  await click("Delete");
  await click("Delete", dialog);
  await see("Deleted 2 dead letters.");
  await see("9991");
  await open("dead-letters");
  await click("Import");
  await dialog.getByLabel("Export file").setInputFiles(await file.path());
  await click("Import", dialog);
  await see("Imported 2 dead letters and skipped 0.");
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
  await page.keyboard.press("Enter"); // the focus starts on Go back
  await click("Delete", row("cannot parse"));
  await click("Delete", dialog);
  await see("5,000 dead letters");
  assert.deepEqual(await groupCounts(), ["5,000"]);
});

test("replays to another subscription", async () => {
  await open("dead-letters/show?id=6");
  await click("Replay");
  await dialog.getByLabel("Replay to").selectOption({ label: "invoices on in" });
  await click("Replay", dialog);
  await see("Failed replays"); // the handler of orders would have accepted it
  await open("dead-letters");
  await see("to invoices on in");
});

test("lists replicas as text, and says what a pause applies to", async () => {
  const healthy = { problems: undefined, notices: [{ level: "good", text: "No problems." }] };
  await mockStatus({ replicas: [replica(), replica(`${markup}\u202e`, false)], outbox: 10_000, ...healthy });
  await open("subscriptions");
  for (const text of [`${markup}\\u202e`, "Outbox: 10,000 or more waiting", /apply to all replicas/]) await see(text);
  await row("web-1:7").getByText("this replica").waitFor();
  for (const text of ["ready", "No problems."]) await see(text);
  assert.equal(await page.locator("main img").count(), 0);
  await page.unrouteAll({ behavior: "wait" });
});

test("asks before it pauses a source that drops messages", async () => {
  const { endpoints } = await getStatus();
  endpoints[0].subscriptions[0].drops_overflow = true;
  endpoints[0].subscriptions[0].counters.acked = 555;
  await mockStatus({ endpoints });
  await open("subscriptions");
  await row("orders on in").getByText("555", { exact: true }).waitFor(); // the page shows the mocked status
  await click("Pause", row("orders on in"));
  await dialog.getByText(/drops new messages/).waitFor();
  assert.equal((await getStatus()).endpoints[0].subscriptions[0].paused, undefined);
  await click("Pause anyway", dialog);
  await page.unrouteAll({ behavior: "wait" });
  await click("Resume", row("orders on in"));
  await see(/^Resumed orders/);
});

test("leaves messages that only waited out of the retries", async () => {
  const { endpoints } = await getStatus();
  Object.assign(endpoints[0].subscriptions[0].counters, { retried: 900_777, waited: 900_000 });
  await mockStatus({ endpoints });
  await open("subscriptions");
  await row("orders on in").getByText("777", { exact: true }).waitFor();
  for (const text of ["Waited", "900,000"]) await see(text);
  await page.unrouteAll({ behavior: "wait" });
});

test("lists problems as text, and keeps an error open and selected while they change", async () => {
  const failing = { endpoint: "in", subscription: "orders", error: "first error", replicas: ["web-1:7", "web-2:7"] };
  const { endpoints } = await getStatus();
  endpoints[0].subscriptions[0].problem = "handlers_failing";
  const status = { problems: [problem("handlers_failing", failing)], replicas: [replica()], endpoints };
  await mockStatus(status);
  await open("subscriptions");
  await row("orders on in").getByText("failing").waitFor();
  await see("On web-1:7 (this replica), replica web-2:7");
  assert.deepEqual(await page.locator("#state .badge").allTextContents(), ["1 problem"]);
  await page.getByText("Latest error").click();
  await page.locator("details pre").selectText();
  status.problems = [problem("broker"), problem("handlers_failing", { ...failing, error: "second error" })];
  await see("2 problems");
  assert.equal(await page.evaluate(() => String(getSelection())), "first error");
  await page.evaluate(() => getSelection()?.empty());
  await page.locator("details pre", { hasText: "second error" }).waitFor();
  assert.equal(await page.locator("#problems img").count(), 0);

  await follow("Retries");
  await page.locator("main").getByText(`handlers_failing ${markup}`).waitFor();
  await follow("Show the subscription");
  await see("Show dead letters");
  await page.unrouteAll({ behavior: "wait" });
});

test("shows each problem on one line, and opens the worst until the user closes it", async () => {
  const status = { problems: ["a", "b", "c", "d", "e", "f"].map((kind) => problem(kind)) };
  await mockStatus(status);
  await open("subscriptions");
  await see("6 problems");
  const opened = page.locator(".problem[open] h2");
  assert.deepEqual(await opened.allTextContents(), [`a ${markup}`]);
  assert.ok((await page.locator("#problems").evaluate((list) => list.clientHeight)) < 450);
  await opened.click();
  status.problems.pop();
  await see("5 problems");
  assert.equal(await opened.count(), 0);
  await page.unrouteAll({ behavior: "wait" });
});

test("links each problem to a list that accepts its filters", async () => {
  const where = { endpoint: "in", subscription: "orders", destination: "shipped" };
  const lists = {
    retries: /Messages of orders that wait/,
    parked: /in the state parked/,
    scheduled: "Messages for in",
    dead_letters: /unknown address/,
  };
  await mockStatus({ problems: Object.keys(lists).map((messages) => problem(messages, { ...where, messages })) });
  for (const [messages, text] of Object.entries(lists)) {
    await open("subscriptions");
    const card = page.locator(".problem", { hasText: `${messages} <` });
    if (messages !== "retries") await card.getByRole("heading").click();
    await card.getByRole("link").click();
    await see(text);
  }
  await page.unrouteAll({ behavior: "wait" });
});

test("keeps the problems current while the journal hangs, and calls its counts unknown", async () => {
  const status = { problems: [problem("broker")], replicas: [replica()], counts_stale: true };
  await mockStatus(status);
  await page.route(/v1\/scheduled/, () => {});
  await Promise.all([page.waitForRequest(/v1\/scheduled/), open("scheduled")]);
  status.problems = [problem("journal")];
  const freed = page.waitForEvent("requestfailed", (request) => request.url().includes("v1/scheduled"));
  await Promise.all([freed, followProblem(`journal ${markup}`)]);
  await see("Outbox: unknown");
  await page.getByRole("link", { name: "Dead letters unknown" }).waitFor();
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("opens, parks and cancels the outbox messages of a problem", async () => {
  const payload = { encoding: "text", data: markup, size: 1 };
  const items = [1, 2].map((n) => ({ id: `outbox-${n}`, destination: "a&b@in", payload }));
  await mockStatus({ problems: [problem("destination", { messages: "outbox", endpoint: "in", destination: "a&b" })] });
  await page.route(/v1\/retries\/outbox\?endpoint=in&destination=a%26b$/, (r) => r.fulfill({ json: { items } }));
  await page.route(/v1\/retries\/outbox-1(\/park)?$/, (r) => r.fulfill({ json: { ...items[0], retry: "9" } }));
  await page.route(/v1\/retries\/outbox-2\/cancel$/, (r) => r.fulfill({ json: {} }));
  await open("subscriptions");
  await followProblem("Show the outbox messages");
  await click("Cancel", row("outbox-2"));
  assert.deepEqual(await dialog.getByRole("button").allTextContents(), ["Keep message", "Discard message"]);
  await click("Discard message", dialog);
  await see("The outbox message was cancelled.");
  await follow("outbox-1");
  await see("Outbox message");
  await click("Park");
  await click("Park", dialog);
  await see("The message is now retry 9.");
  await page.unrouteAll({ behavior: "wait" });
});

test("names the user, and offers nothing that a redacting service refuses", async () => {
  await mockStatus({ redacted: ["payloads"], user: markup });
  await open("dead-letters");
  await page.getByRole("button", { name: "Replay" }).first().waitFor();
  assert.equal(await page.locator("#user").textContent(), markup);
  assert.equal(await page.getByRole("button", { name: /Import|Export/ }).count(), 0);
  await open("dead-letters/show?id=7");
  await see("Dead letter 7");
  assert.deepEqual(await page.locator("main button:not(.copy):visible").allTextContents(), ["Replay", "Delete"]);
  await page.getByPlaceholder("text search is off").waitFor();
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
  await see(/^\d+ problems?$/);
});

test("marks the page as stale within five seconds of the last answer, until the next one", async (t) => {
  const frozen = await browser.newPage();
  t.after(() => frozen.close());
  await frozen.clock.install();
  await frozen.goto(link);
  await frozen.getByText(/^\d+ problems?$/).waitFor();
  /** @type {import("playwright-core").Route} */
  const unanswered = await new Promise((resolve) => frozen.route(/v1\/status/, resolve, { times: 1 }));
  await frozen.clock.fastForward(4000); // the request has followed the last answer by a second
  assert.deepEqual(await frozen.locator("#state .badge").allTextContents(), ["stale"]);
  assert.ok(await frozen.getByText("This page may be out of date").isVisible());
  await unanswered.continue();
  await frozen.getByText("This page may be out of date").waitFor({ state: "hidden" });
});

test("starts the charts with the service's samples, and computes rates also across a restart", async () => {
  const blank = await browser.newPage();
  const sample = (/** @type {string} */ time, acked = 0) => ({
    time: `2026-01-01T${time}Z`,
    subscriptions: [{ acked }],
  });
  const items = [sample("09:00:00"), sample("09:59:50", 50), sample("10:00:00", 100), sample("10:00:00.003", 101)];
  await blank.route(/counters/, (route) => route.fulfill({ json: { items } }));
  await blank.goto(`${base}livez`); // the same origin, without a console that records samples
  const labels = await blank.evaluate(async (url) => {
    const { record, sparkline, chart } = await import(url);
    const labels = [];
    for (const [i, acked] of [100, 150, 0].entries()) {
      Date.now = () => i * 2000;
      await record({ endpoints: [{ subscriptions: [{ counters: { acked, retried: 0, dead_lettered: 0 } }] }] });
      labels.push(sparkline().textContent);
    }
    return [...labels, chart().lastChild.textContent];
  }, `${base}rates.js`);
  assert.deepEqual(labels, ["5/s", "25/s", "0/s", "60m ago30m agonow"]);
});
