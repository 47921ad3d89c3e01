// SPDX-License-Identifier: Apache-2.0

/** @import { Child, Group, Replay } from "./types.js" */
import { ask, button } from "./actions.js";
import { get, post } from "./api.js";
import { h } from "./dom.js";
import { number, plural } from "./format.js";
import { badge, card, source, table, time } from "./widgets.js";

/** @typedef {{ids: string[]} | {group: string, until: string}} Selection */

const recentReplays = 5;

/** @param {Selection} selection @param {number} count @param {string} error @param {Child} origin */
export function replayAndDeleteButtons(selection, count, error, origin) {
  const subject = h("div.subject", {}, h("p", {}, origin), h("code", {}, error));
  return [
    button("Replay", () => replay(selection, count, subject)),
    button("Delete", () => remove(selection, count, subject), "bad"),
  ];
}

/** @param {Selection} selection @param {number} count @param {Child} subject */
async function replay(selection, count, subject) {
  const rate = h("input", { name: "rate", type: "number", min: 0.01, step: "any", placeholder: "No limit" });
  const content = [
    subject,
    h("p", {}, "Messages return to the subscription that failed, and leave the store only if they succeed."),
    count > 1 && [
      h("label.field", {}, "Messages per second", rate),
      h("label", {}, h("input", { name: "stop", type: "checkbox", checked: "" }), " Stop if several fail in a row"),
    ],
  ];
  const form = await ask(`Replay ${plural(count, "dead letter")}?`, content, h("button.primary", {}, "Replay"));
  if (!form) return undefined;
  await post("replays", { ...selection, rate: Number(form.get("rate")), keep_going: !form.has("stop") });
  return "Replay requested.";
}

/** @param {Selection} selection @param {number} count @param {Child} subject */
async function remove(selection, count, subject) {
  const content = [subject, h("p", {}, "This cannot be undone. To keep a copy, run longshore dlq export first.")];
  const form = await ask(`Delete ${plural(count, "dead letter")}?`, content, h("button.danger", {}, "Delete"));
  if (!form) return undefined;
  const { deleted } = await post("dead-letters/delete", selection);
  return `Deleted ${plural(Number(deleted), "dead letter")}.`;
}

/** Shows running and recent replays, if there are any. @param {Group} [group] limits them to its subscription */
export async function replaysCard(group) {
  const replays = (await get("replays")).items
    .filter((r) => !group || (r.endpoint === group.endpoint && r.subscription === group.subscription))
    .filter((r, i) => r.state === "running" || i < recentReplays);
  const list = table(replays, [
    ["Subscription", source],
    ["State", (r) => badge(r.state)],
    ["Progress", progress, "wide"],
    ["Requested", (r) => time(r.requested)],
    ["Actions", (r) => r.state === "running" && button("Cancel", () => cancel(r)), "right"],
  ]);
  return h("div", {}, replays.length > 0 && card("Replays", "", list));
}

/** @param {Replay} r */
function progress(r) {
  return [
    h(r.failed ? "progress.warn" : "progress.good", {
      max: r.total,
      value: r.succeeded + r.failed,
      "aria-label": "Messages tried",
    }),
    h("p.muted", {}, `${number(r.succeeded)} of ${number(r.total)} succeeded, ${number(r.failed)} failed`),
    r.reason && h("p.warn", {}, r.reason),
  ];
}

/** @param {Replay} replay */
async function cancel({ id }) {
  await post(`replays/${id}/cancel`);
  return "Replay cancelled. Its remaining dead letters stay in the store.";
}
