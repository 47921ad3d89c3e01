// SPDX-License-Identifier: Apache-2.0

// Usage: node routes.mjs LINK CHROMIUM. routes_test.go serves a console under the path of each service.

import assert from "node:assert/strict";
import { test } from "node:test";
import { base, follow, page, row, see, token } from "./page.mjs";

const waiting = "Failed or postponed messages wait for a retry: ";
const unseen = "Failed messages may wait at the broker, where the service cannot count them: orders on in";
const inPostgres = [waiting, "40 in orders on db", "40 in payments on db"];

const firstPages = {
  journal: [`${waiting}40 in orders on in.`],
  memory: [`${waiting}40 in orders on in.`],
  nack: ["No problems found in what the service can see.", unseen],
  copy: [`${waiting}40 to be published again.`, unseen],
  "ack-timeout": [unseen],
  queue: inPostgres,
  "other-replica": inPostgres,
};

for (const [service, texts] of Object.entries(firstPages)) {
  test(`shows that failed messages wait, or that it cannot see them: ${service}`, async () => {
    await page.goto(`${base}${service}/#token=${token}`);
    for (const text of texts) await page.locator("#problems").getByText(text).waitFor();
    assert.equal(await page.locator(".notice.good").count(), 0);
  });
}

test("counts another replica's retries in the tab, and says where they are", async () => {
  await follow("Retries 80");
  await see("40 waiting, 0 parked in the journal");
  await see("40 waiting in queues");
});

test("puts the queues first if the journal has none of the retries", async () => {
  await page.goto(`${base}queue/#/retries?subscription=orders`);
  await row("queue:db:orders").first().waitFor();
  assert.equal(await page.locator("main > section h2").first().textContent(), "Retries in queues");
});
