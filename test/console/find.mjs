// SPDX-License-Identifier: Apache-2.0

// Usage: node find.mjs CONSOLE-LINK CHROMIUM PLACE... find_test.go prepares the service.

import assert from "node:assert/strict";
import { test } from "node:test";
import { args, click, dialog, follow, link, open, page, row, search, see } from "./page.mjs";

test("shows a person's message in every place, and opens each", async () => {
  await page.goto(link);
  await search("alice");
  await see(new RegExp(`^Found ${args.length} among`));
  const payloads = await page.locator("tbody code").allTextContents();
  assert.deepEqual(payloads.map((p) => p.replace(/^\w+ /, "")).sort(), args);
  for (const text of ["card declined", /^outbox; .*; dead letters$/, /^endpoint events/]) await see(text);
  const links = await page.locator("tbody a").evaluateAll((all) => all.map((a) => a.getAttribute("href") ?? ""));
  for (const [i, href] of links.entries()) {
    await open(href.slice("#/".length));
    await page.locator("pre", { hasText: payloads[i] }).first().waitFor();
  }
});

test("says that an ID was handled, and leaves out other services' topics", async () => {
  await search("receipt-7");
  await see(/^Inbox of receipts on broker.*: handled$/);
  await search("frank");
  await see("No waiting messages found");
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
