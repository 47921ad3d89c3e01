// SPDX-License-Identifier: Apache-2.0

// Opens a browser for a test script, whose first arguments are the console link and the path of Chromium.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { after, afterEach } from "node:test";

/** Unlike import, require searches NODE_PATH. @type {typeof import("playwright-core")} */
const { chromium } = createRequire(import.meta.url)("playwright-core");

export const [link, executablePath, ...args] = process.argv.slice(2);
export const [base, token] = link.split("#token=");

export const browser = await chromium.launch({
  executablePath,
  args: ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});
export const page = await browser.newPage();
page.setDefaultTimeout(120_000);
after(() => browser.close());

/** Script errors and violations of the content security policy. @type {string[]} */
const errors = [];
page.on("pageerror", (error) => errors.push(error.message));
page.on("console", (message) => {
  if (message.type() === "error" && !message.text().startsWith("Failed to load resource")) errors.push(message.text());
});
afterEach(() => assert.deepEqual(errors.splice(0), []));

/** Returns once the console has cleared the previous page. @param {string} route */
export const open = async (route) => {
  await page.goto(`${base}#/${route}`);
  await page.evaluate(() => dispatchEvent(new HashChangeEvent("hashchange")));
};
/** @param {string | RegExp} text */
export const see = (text) => page.getByText(text, { exact: true }).first().waitFor();
/** @param {string} name */
export const follow = (name) => page.locator("nav, main").getByRole("link", { name }).click();
/** @param {string} name @param {import("playwright-core").Locator} within */
export const click = (name, within = page.locator("body")) => within.getByRole("button", { name }).click();
/** @param {string} hasText */
export const row = (hasText) => page.locator("tr", { hasText });
export const dialog = page.getByRole("dialog");
/** @param {string} text */
export const search = async (text) => {
  await page.getByRole("searchbox").fill(text);
  await page.keyboard.press("Enter");
};
