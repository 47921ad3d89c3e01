// SPDX-License-Identifier: Apache-2.0

// Usage: node embedded.mjs CONSOLE-LINK CHROMIUM. embedded_test.go prepares the service.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { base, click, dialog, follow, link, open, page, row, search, see, token } from "./page.mjs";

const headers = { "Longshore-Token": token };
/** @param {string} path @returns {Promise<{items: {id: string}[]}>} */
const list = async (path) => (await fetch(`${base}api/v1/${path}`, { headers })).json();
/** @param {string} path @param {object} body */
const post = async (path, body = {}) => {
  const response = await fetch(`${base}api/v1/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  assert.equal(response.status, 200, await response.text());
};
/** @param {string} subscription @param {string} body */
const deliver = (subscription, body) => fetch(new URL(`/deliver/${subscription}`, base), { method: "POST", body });
const problems = page.locator("#problems");

/** Opens the oldest dead letter of a subscription, and returns its ID. @param {string} subscription */
const openLetter = async (subscription) => {
  const [{ id }] = (await list(`dead-letters?subscription=${subscription}`)).items;
  await open(`dead-letters/show?id=${id}`);
  await see(`Dead letter ${id}`);
  return id;
};

test("signs in under a path prefix with the whole link as the token", async () => {
  await page.goto(base);
  await page.getByLabel("Token").fill(link);
  await click("Sign in");
  await see("ready");
});

test("shows where failed messages wait after a restart, and stays ready", async () => {
  await see(/^Failed or postponed messages wait for a retry: 47 in orders on in\./);
  assert.equal(await page.getByText("No problems.").count(), 0);
  assert.deepEqual(await page.locator("#state .badge").allTextContents(), ["ready"]);
  await problems.getByRole("link", { name: "Show the retries" }).click();
  await row('{"id":101').waitFor();
});

test("gives the amber notice a contrast of at least 4.5", async () => {
  await open("subscriptions");
  const [text, background] = await problems.locator(".notice.warn").evaluate((notice) => {
    const pixel = /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"));
    const paint = (/** @type {string[]} */ ...layers) => {
      for (const color of layers) {
        pixel.fillStyle = color;
        pixel.fillRect(0, 0, 1, 1);
      }
      return [...pixel.getImageData(0, 0, 1, 1).data];
    };
    const { color, backgroundColor } = getComputedStyle(notice);
    return [paint(color), paint(getComputedStyle(document.body).backgroundColor, backgroundColor)];
  });
  // These are the formulas of WCAG 2.
  const linear = (/** @type {number} */ c) => (c <= 10 ? c / 255 / 12.92 : ((c / 255 + 0.055) / 1.055) ** 2.4);
  const luminance = (/** @type {number[]} */ [r, g, b]) => 0.2126 * linear(r) + 0.7152 * linear(g) + 0.0722 * linear(b);
  const contrast = (luminance(background) + 0.05) / (luminance(text) + 0.05);
  assert.ok(contrast >= 4.5, `the contrast is ${contrast}`);
});

test("names retry: local for the retries that it cannot list", async () => {
  await open("retries");
  await see(/^Failed messages may wait at the broker.*: mail on in\. .* set retry: local/);
});

test("finds text that was copied from an indented payload, also with a message_id field", async () => {
  await row('{"id":101').getByRole("link").click();
  const indented = await page.locator("pre").first().innerText();
  for (const text of ['"id": 101', indented, '"message_id": "m-0",', JSON.stringify(JSON.parse(indented))]) {
    await open("plugins");
    await see("up");
    await search(text);
    await see(/^Found 1 among/);
    await row('{"id":101').waitFor();
  }
});

test("keeps the matches that do not fit on one page of the list", async (t) => {
  // The limit stands in for large messages.
  await page.route(/v1\/retries\?ids=/, (route) => route.continue({ url: `${route.request().url()}&limit=20` }));
  t.after(() => page.unrouteAll({ behavior: "wait" }));
  await search('"busy": true');
  await see(/^Found 47 among/);
});

test("does not claim that nothing waits where it could not search", async () => {
  await search("nobody");
  await see("No match in what could be searched");
});

test("removes a match that is gone, and searches again", async () => {
  await search('"id": 147');
  const id = await row('{"id":147').getByRole("link").innerText();
  await post(`retries/${id}/cancel`);
  await see("The matches have moved or are gone");
  await deliver("orders", '{"id":147,"busy":"again"}');
  await page.waitForResponse(async (r) => r.url().includes("v1/status") && (await r.json()).waiting === 47);
  await click("Search again");
  await row("again").waitFor();
});

test("leads to the dead letters if failed messages go straight there", async () => {
  await deliver("refunds", "busy");
  for (let i = 0; i < 30; i++) await deliver("refunds", `refund ${i}`);
  await deliver("mail", "x".repeat(100_000));
  await open("subscriptions");
  const card = page.locator(".problem", { hasText: 'The handler of "refunds" is failing' });
  await card.getByText(/become dead letters/).waitFor({ state: "attached" });
  assert.doesNotMatch((await card.textContent()) ?? "", /retries wait|pause/);
  await card.getByRole("link", { name: "Show the dead letters" }).click();
  await see("30 dead letters");
});

test("exports only the dead letters of the page's subscription", async () => {
  await open("dead-letters?endpoint=in&subscription=refunds");
  const [file] = await Promise.all([page.waitForEvent("download"), click("Export 30 dead letters")]);
  const lines = readFileSync(await file.path(), "utf8").match(/\n/g);
  assert.equal(lines?.length, 30);
});

test("opens one dialog for a double click, and closes it on Back", async () => {
  for (const name of ["Edit", "Replay"]) {
    await open("plugins");
    await openLetter("refunds");
    // Each click refreshes the page once it has ended, which for the first is when its dialog closes.
    await page.getByRole("button", { name, exact: true }).evaluate((button) => {
      const ended = new Promise((resolve) => addEventListener("refresh", () => resolve(undefined), { once: true }));
      /** @type {HTMLElement} */ (button).click();
      /** @type {HTMLElement} */ (button).click();
      return Promise.race([ended, new Promise((_, reject) => setTimeout(reject, 60_000))]);
    });
    assert.equal(await page.locator("dialog").count(), 1);
    await page.goBack();
    await dialog.waitFor({ state: "detached" });
  }
});

/** @param {string} data */
const asText = (data) => ({ encoding: "text", data });

test("tells the second of two people who edit a dead letter, even if they have typed nothing", async () => {
  const id = await openLetter("refunds");
  await click("Edit");
  await dialog.waitFor();
  await post(`dead-letters/${id}/edit`, { payload: asText("first") });
  for (const typed of [undefined, "second"]) {
    if (typed) await dialog.getByLabel("Payload").fill(typed);
    await Promise.all([page.waitForResponse(/\/edit$/), click("Save and replay", dialog)]);
    await see(/has been edited since you opened it/);
    await dialog.locator("button:focus", { hasText: "Save and replay" }).waitFor();
  }
  assert.equal(await dialog.getByLabel("Payload").inputValue(), "second");
  assert.deepEqual((await list("replays")).items, []);
  await click("Go back", dialog);
  await see("first");
});

/** Saves an edit of a dead letter, and loses the response. @param {string} payload */
const saveUnanswered = async (payload) => {
  const id = await openLetter("refunds");
  await click("Edit");
  await dialog.getByLabel("Payload").fill(payload);
  await page.route(/\/edit$/, (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await click("Save and replay", dialog);
  await dialog.getByText("The service does not answer").waitFor();
  return id;
};

test("does not replay another person's edit that has followed a save without a response", async () => {
  const id = await saveUnanswered("third");
  await post(`dead-letters/${id}/edit`, { headers: { note: asText("theirs") } });
  await click("Save and replay", dialog);
  await see(/has another edit too/);
  await click("Go back", dialog);
});

test("recognizes a save whose response was lost, and replays it", async () => {
  await saveUnanswered("fourth");
  await click("Save and replay", dialog);
  await see("The edit was saved. Replay requested.");
  await see("Failed replays");
});

test("lists the IDs of the dead letters that it is about to delete, and their error once", async () => {
  await follow("Similar failures");
  await page.getByLabel("Select all").check();
  await see("30 selected");
  const ids = await page.locator("tbody .id").allTextContents();
  await click("Delete", page.locator(".toolbar"));
  await dialog.getByText(`IDs: ${ids.join(", ")}`).waitFor();
  assert.equal(await dialog.getByText("card declined").count(), 1);
  await click("Go back", dialog);
});

test("names dlq edit for a payload that is too large", async () => {
  await openLetter("mail");
  await click("Edit");
  await see(/too large to edit here. Use longshore dlq edit/);
  await click("Go back", dialog);
});

test("says that a restart ends a pause, that a replay waits for it, and that the replay has failed", async () => {
  await open("subscriptions");
  await click("Pause", row("mail on in"));
  await see("Paused mail. A restart of the service ends the pause.");
  await problems.getByText("A restart of the service ends the pause.").waitFor({ state: "attached" });
  await openLetter("mail");
  await click("Replay");
  await click("Replay", dialog);
  await see(/^Subscription mail is paused. The replay continues/);
  await open("dead-letters");
  await row("mail on in").getByText("waiting", { exact: true }).waitFor();
  await post("subscriptions/resume", { endpoint: "in", subscription: "mail" });
  await row("mail on in").locator(".badge.bad", { hasText: "failed" }).waitFor();
});

test("does not call a list empty if only its second page is", async () => {
  await open("retries?subscription=orders&limit=46");
  await follow("Next page");
  await see("First page");
  await click("Cancel");
  await click("Discard message", dialog);
  await see("Nothing more on this page");
  await follow("First page");
  await row('{"id":101').waitFor();
});
