// SPDX-License-Identifier: Apache-2.0

/** @import { Retry, View } from "./types.js" */
import { button } from "./actions.js";
import { get, post } from "./api.js";
import { h } from "./dom.js";
import { inline, number } from "./format.js";
import { badge, card, empty, heading, pager, table, time } from "./widgets.js";

/** @type {View} */
export async function retriesView(status, params) {
  const title = heading("Retries", "Messages that wait for their next attempt. Parked ones could not be published.");
  const counts = `${number(status.waiting)} waiting, ${number(status.parked ?? 0)} parked`;
  if (!status.journal) {
    return [title, card(counts, "", empty("No journal", "Add a journal to list retries and keep them after a crash."))];
  }
  const page = await get("retries", params);
  const list = table(page.items, [
    ["Subscription", (r) => r.subscription || h("span.muted", {}, "delayed publish")],
    ["Destination", (r) => r.destination],
    ["State", (r) => badge(r.state)],
    ["Attempt", (r) => number(r.attempt), "right"],
    ["Due", (r) => time(r.due)],
    ["Payload", (r) => [h("code", {}, inline(r.payload)), r.error && h("p.bad", {}, r.error)], "clip"],
    ["Actions", (r) => r.state !== "publishing" && button("Run now", () => runNow(r)), "right"],
  ]);
  const none = empty("No retries in the journal", "Retries that the transport redelivers itself are not listed.");
  return [title, card(counts, pager(page, "retries", params), page.items.length ? list : none)];
}

/** @param {Retry} retry */
async function runNow({ id }) {
  await post(`retries/${id}/run-now`);
  return "The retry is due now.";
}
