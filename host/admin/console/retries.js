// SPDX-License-Identifier: Apache-2.0

/** @import { Child, HeldKey, Page, Retry, Subscription, View } from "./types.js" */
/** @import { Source } from "./rates.js" */
import { button } from "./actions.js";
import { get, post } from "./api.js";
import { h } from "./dom.js";
import { inline, number } from "./format.js";
import { subscriptionsOf } from "./rates.js";
import { badge, card, empty, heading, link, pager, source, table, time } from "./widgets.js";

const shownKeys = 10;

/** @type {View} */
export async function retriesView(status, params) {
  const { after, ...filters } = params;
  const scope = [filters.subscription && ` of ${filters.subscription}`, filters.key && ` with the key ${filters.key}`];
  const title = heading(
    "Retries",
    ["Messages", scope, " that wait for their next attempt. Parked ones could not be published."],
    scope.some(Boolean) && link("Show all retries", "retries"),
  );
  const orHeld = status.journal && subscriptionsOf(status).some((s) => s.held) ? " or held" : "";
  const counts = `${number(status.waiting)} waiting${orHeld}, ${number(status.parked ?? 0)} parked`;
  const local = localCard(subscriptionsOf(status));
  if (!status.journal) {
    const hint = "Add a journal to list retries and held keys, and keep them after a crash.";
    return [title, local, card(counts, "", empty("No journal", hint))];
  }
  const [page, keys] = await Promise.all([
    get("retries", params),
    get("held-keys", { ...filters, limit: String(shownKeys) }),
  ]);
  const list = table(page.items, [
    ["Subscription", (r) => r.subscription || h("span.muted", {}, "delayed publish")],
    ["Destination", (r) => (r.local ? h("span.muted", {}, "local") : r.destination)],
    ["State", (r) => badge(r.state)],
    ["Attempt", (r) => number(r.attempt), "right"],
    ["Due", (r) => (r.state === "held" ? h("span.muted", {}, "after its key") : time(r.due))],
    ["Payload", payload, "clip"],
    ["Actions", (r) => ["waiting", "parked"].includes(r.state) && runNowButton(r.id), "right"],
  ]);
  const none = empty("No retries in the journal", "Retries that the transport redelivers itself are not listed.");
  const retries = card(
    scope.some(Boolean) ? "Matching retries" : counts,
    pager(page, "retries", params),
    page.items.length ? list : none,
  );
  // The wrapper keeps the list in place, with its focus, when the cards above it come and go.
  return [title, h("div", {}, local, heldKeysCard(keys)), retries];
}

/** Counts the local retries of the subscriptions that have any. @param {(Subscription & Source)[]} all @param {Child} [aside] */
export function localCard(all, aside) {
  const rows = all.filter((s) => s.local_retries || s.held_keys || s.held);
  const list = table(rows, [
    ["Subscription", source, "wide"],
    ["Waiting", (s) => number(s.local_retries ?? 0), "right"],
    ["Held keys", (s) => number(s.held_keys ?? 0), "right"],
    ["Held messages", (s) => number(s.held ?? 0), "right"],
  ]);
  return rows.length > 0 && card("Local retries", aside, list);
}

/** @param {Page<HeldKey>} page */
function heldKeysCard({ items, next_after }) {
  const rows = items.map((k) => ({ ...k, id: `${k.retry}/${k.dead_letter}` }));
  const list = table(rows, [
    ["Key", keyLink, "clip"],
    ["Subscription", source],
    ["Held messages", (k) => number(k.held), "right"],
    ["Waits for", holder],
    ["Actions", (k) => k.retry && runNowButton(k.retry), "right"],
  ]);
  const more = next_after && h("span.muted", {}, `The ${shownKeys} with the most messages`);
  return rows.length > 0 && card("Held keys", more, list);
}

/** Only a whole text key can be a filter. @param {HeldKey} held */
function keyLink({ endpoint, subscription, key }) {
  const text = h("code", {}, inline(key));
  return key.encoding === "text" && !key.truncated
    ? link(text, "retries", { endpoint, subscription, key: key.data })
    : text;
}

/** @param {HeldKey} held */
function holder({ due = "", dead_letter: id }) {
  if (!id) return ["A retry, due ", time(due)];
  return ["Replay or deletion of ", link(`dead letter #${id}`, "dead-letters/show", { id })];
}

/** @param {Retry} retry */
function payload({ payload, key, error }) {
  return [
    h("code", {}, inline(payload)),
    key && h("p.muted", {}, `Key: ${inline(key)}`),
    error && h("p.bad", {}, error),
  ];
}

/** @param {string} id */
function runNowButton(id) {
  return button("Run now", async () => {
    await post(`retries/${id}/run-now`);
    return "The retry is due now.";
  });
}
