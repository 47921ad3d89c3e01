// SPDX-License-Identifier: Apache-2.0

// Usage: node find.mjs CONSOLE-LINK CHROMIUM LONGSHORE DATABASE-URL PLACE... find_test.go prepares the service.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { args, base, click, dialog, follow, link, open, page, row, search, see } from "./page.mjs";

const [longshore, databaseURL, ...places] = args;

/** Runs a script with the CLI as $0 and the database's URL as $1. @param {string} script */
const shell = (script) => execFileSync("bash", ["-c", script, longshore, databaseURL], { encoding: "utf8" });

/** @param {import("playwright-core").Locator} within */
const copyID = async (within) => {
  await click("Copy ID", within);
  return page.evaluate(() => navigator.clipboard.readText());
};

test("shows a person's message in every place, and opens each", async () => {
  await page.goto(link);
  await search("alice");
  await see(new RegExp(`^Found ${places.length} among`));
  const payloads = await page.locator("tbody code").allTextContents();
  assert.deepEqual(payloads.map((p) => p.replace(/^\w+ /, "")).sort(), places);
  for (const text of ["card declined", /^outbox; .*; dead letters$/, /^endpoint events/]) await see(text);
  const links = await page.locator("tbody a").evaluateAll((all) => all.map((a) => a.getAttribute("href") ?? ""));
  for (const [i, href] of links.entries()) {
    await open(href.slice("#/".length));
    await page.locator("pre", { hasText: payloads[i] }).first().waitFor();
  }
});

test("shows each ID as the CLI does, and copies it in a form that a shell passes on", async () => {
  await page.context().grantPermissions(["clipboard-read"]);
  await search("alice");
  await see(new RegExp(`^Found ${places.length} among`));
  const listed = shell('"$0" find "$1" alice');
  const copied = new Map();
  for (const match of await page.locator("tbody tr").all()) {
    const id = await copyID(match);
    assert.equal(await match.locator(".id").textContent(), id);
    assert.ok(listed.includes(`  ${id}\n`), `longshore find does not print ${id}`);
    const command = (await match.getByText("for longshore").innerText()).split(" ").at(-1);
    const payload = await match.locator("code").innerText();
    assert.ok(shell(`"$0" ${command} show "$1" ${id}`).includes(`  ${payload}\n`), `${id} is not ${payload}`);
    copied.set(await match.getByRole("link").getAttribute("href"), id);
  }
  for (const [href, id] of copied) {
    await open(href.slice("#/".length));
    assert.equal(await copyID(page.locator("main")), id);
  }
  for (const list of ["retries", "retries/outbox", "scheduled", "dead-letters/group?group=1"]) {
    await open(list);
    const rows = page.locator("tr:has(.id)", { hasText: /alice (queued|retry|outbox|scheduled|dead)/ });
    await rows.first().waitFor();
    for (const listRow of await rows.all()) {
      assert.equal(await copyID(listRow), copied.get(await listRow.getByRole("link").getAttribute("href")));
    }
  }
});

test("finds each message by the ID that it shows, as the CLI does", async () => {
  await search("alice");
  await see(new RegExp(`^Found ${places.length} among`));
  const ids = await page.locator("tbody .id").allTextContents();
  // One ID of each form is enough here. The Go test searches for all of them.
  for (const [id] of Map.groupBy(ids, (id) => id.replace(/\d+|:.*/g, "")).values()) {
    await search(id);
    await page.locator("tbody tr").first().getByRole("link", { name: id, exact: true }).waitFor();
    assert.ok(shell(`"$0" find "$1" ${id}`).split("\n")[0].endsWith(`  ${id}`), `longshore find misses ${id}`);
  }
});

test("quotes an ID with invisible characters for a shell, and reads it back", async () => {
  const id = "name:é\t1\n'\\!\u202e";
  const quoted = await page.evaluate(async ([url, id]) => (await import(url)).shellQuote(id), [`${base}ids.js`, id]);
  assert.match(quoted, /^[ -~]+$/);
  assert.equal(shell(`printf %s ${quoted}`), id);
  const texts = [quoted, "'name:it''s'", '"name:a$([char]27)"']; // the last two are the CLI's on Windows
  const unquoted = await page.evaluate(async ({ url, texts }) => texts.map((await import(url)).shellUnquote), {
    url: `${base}ids.js`,
    texts,
  });
  assert.deepEqual(unquoted, [id, "name:it's", "name:a\x1b"]);
});

test("says that an ID was handled, and leaves out other services' topics", async () => {
  await search("receipt-7");
  await see(/^Inbox of receipts on broker.*: handled$/);
  await search("frank");
  await see("No match in what could be searched");
  await see(/^topics that the service has not declared/);
});

test("shows why a queued retry has failed", async () => {
  await follow("Retries");
  await row("erin queued waiting").getByText("bank is busy").waitFor();
  await row("erin queued waiting").getByRole("link").click();
  await see("Last error");
  await see("bank is busy");
});

test("runs a queued retry now, and cancels a delayed message", async () => {
  await follow("Retries");
  await click("Run now", row("erin queued waiting"));
  await row("erin queued waiting").getByText("2", { exact: true }).waitFor();
  await open("scheduled");
  await click("Cancel", row("bob queued scheduled"));
  await click("Keep message", dialog);
  await click("Cancel", row("dave queued scheduled"));
  await click("Discard message", dialog);
  await see("The queued message was cancelled.");
});

test("purges one of its own groups, and changes no other", async () => {
  await open("subscriptions/show?endpoint=broker&subscription=receipts");
  await follow("Show the queue");
  await click("Purge");
  await click("Delete all messages", dialog);
  await see("Deleted 1 message, and skipped 0 leased.");
  await open("queue?endpoint=broker&topic=invoices");
  await row("bob").getByRole("link").click();
  await click("Cancel");
  await click("Discard message", dialog);
  await see(/this service does not read the queue/);
});
