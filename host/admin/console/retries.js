// SPDX-License-Identifier: Apache-2.0

/** @import { Child, HeldKey, Page, Retry, Status, Subscription, View, Wait } from "./types.js" */
/** @import { Source } from "./rates.js" */
import { askToDiscard, button } from "./actions.js";
import { get, getOne, post } from "./api.js";
import { h } from "./dom.js";
import { inline, number, stored } from "./format.js";
import { copyableID } from "./ids.js";
import { historyCard, messageCard, payloadCell } from "./message.js";
import { outboxLink, parkButton } from "./outbox.js";
import { problemList, unlisted } from "./problems.js";
import { bothLists, queuedCard, queuedCount } from "./queue.js";
import { subscriptionsOf } from "./rates.js";
import { scheduledMessageView } from "./scheduled.js";
import {
  badge,
  card,
  empty,
  emptyPage,
  facts,
  heading,
  link,
  messageLink,
  pager,
  source,
  table,
  time,
} from "./widgets.js";

const shownKeys = 10;

/** @type {View} */
export async function retriesView(status, params) {
  const { after, state, ...filters } = params;
  const scope = [
    filters.subscription && ` of ${filters.subscription}`,
    filters.endpoint && ` on ${filters.endpoint}`,
    filters.key && ` with the key ${filters.key}`,
    state && ` in the state ${state}`,
  ];
  const title = heading(
    "Retries",
    ["Messages", scope, " that wait for their next attempt. Parked ones could not be published."],
    [scope.some(Boolean) && link("Show all retries", "retries"), status.replicas && outboxLink(status)],
  );
  const orHeld = status.journal && status.pending?.some((p) => p.held) ? " or held" : "";
  const counts = status.counts_stale
    ? "Counts unknown"
    : `${number(status.waiting)} waiting${orHeld}, ${number(status.parked ?? 0)} parked in ${status.journal ? "the journal" : "memory"}`;
  const above = [
    unlistedRetries(status, filters.subscription),
    unlisted(status, "retries", localAdvice()),
    localCard(status, subscriptionsOf(status)),
  ];
  const { subscription: topic = "", endpoint = "", key = "" } = filters;
  const inQueues = queuedCount(status, "queued_retries");
  const queueTitle = inQueues && !scope.some(Boolean) ? `${number(inQueues)} waiting in queues` : "Retries in queues";
  const queued = () => !state && queuedCard(queueTitle, { endpoint, topic, key, state: "waiting", own: "true" });
  if (!status.journal) {
    const hint = "Add a journal to list retries and held keys, and keep them after a crash.";
    const memory = card(counts, "", empty("No journal", hint));
    return [title, h("div", {}, above), bothLists(!status.waiting, inQueues, memory, await queued())];
  }
  const [page, keys, waits] = await Promise.all([
    get("retries", params),
    get("held-keys", { ...filters, limit: String(shownKeys) }),
    get("waits"),
  ]);
  const none = empty("No retries in the journal", "Retries that the transport redelivers itself are not stored there.");
  const retries = card(
    scope.some(Boolean) ? "Matching retries" : counts,
    pager(page, "retries", params),
    page.items.length ? retriesTable(page.items) : emptyPage(params, none),
  );
  const lists = bothLists(!page.items.length, inQueues, retries, await queued());
  // The wrapper keeps the list in place, with its focus, when the cards above it come and go.
  return [title, h("div", {}, above, waitsCard(waits), heldKeysCard(keys)), lists];
}

/** Shows the failing handlers whose retries are not in the list. @param {Status} status @param {string} [subscription] */
function unlistedRetries(status, subscription) {
  const failing = (status.problems ?? [])
    .filter((p) => p.kind === "handlers_failing" && !(status.journal && p.messages === "retries"))
    .filter((p) => p.messages !== "dead_letters")
    .filter((p) => !subscription || p.subscription === subscription);
  return problemList(status, failing);
}

function localAdvice() {
  const setting = h("code", {}, "retry: local");
  return [" To keep them in the journal, set ", setting, " in the service file, or add host.LocalRetries() in Go."];
}

/** @param {Retry[]} retries */
function retriesTable(retries) {
  return table(retries, [
    ["ID", (r) => copyableID(r.id, "retries/show")],
    ["Subscription", (r) => r.subscription || h("span.muted", {}, "publish")],
    ["Destination", destination],
    ["State", (r) => badge(r.state)],
    ["Attempt", (r) => number(r.attempt), "right"],
    ["Due", due],
    ["Payload", payloadCell, "clip"],
    ["Actions", (r) => h("div.actions", {}, retryButtons(r)), "change"],
  ]);
}

/** @type {View} */
export async function retryView(status, { id }) {
  const r = await getOne("retries", id);
  if (!r) return empty("This retry is no longer waiting", link("Show all retries", "retries"));
  if (r.state === "scheduled") return scheduledMessageView(status, { id });
  const summary = facts({
    Error: r.error && h("code.bad", {}, r.error),
    ID: copyableID(r.id),
    "Message ID": messageLink(r.message_id),
    Destination: destination(r),
    Key: r.key && h("code", {}, inline(r.key)),
    Due: due(r),
  });
  return [
    heading(`Retry ${r.id}`, r.subscription || "Publish", retryButtons(r)),
    card("Next attempt", badge(r.state), summary),
    messageCard(r),
    r.publishes?.map((p) => messageCard(p, `Publish to ${p.destination}`)),
    !!r.omitted_publishes && h("p.muted", {}, `${number(r.omitted_publishes)} more publishes are not shown.`),
    historyCard(r.history),
  ];
}

/** @param {Retry} r */
function destination(r) {
  if (r.publishes) return r.publishes[0].destination;
  return r.local ? h("span.muted", {}, "local") : r.destination;
}

/** @param {Retry} r */
function due(r) {
  if (r.state === "held") return h("span.muted", {}, "after its key");
  return r.awaits ? h("span.muted", {}, `awaits ${r.awaits}`) : time(r.due);
}

/** @param {Retry} retry */
function retryButtons({ id, state, publishes }) {
  const warning = h("p", {}, "The message is discarded, and does not become a dead letter. This cannot be undone.");
  const cancel = () =>
    askToDiscard(`Discard retry ${id}?`, warning, async () => {
      await post(`retries/${id}/cancel`);
      return "The retry was cancelled.";
    });
  const canRun = ["waiting", "parked"].includes(state);
  return [
    canRun && runNowButton(id),
    publishes && parkButton(id),
    (canRun || state === "held") && button("Cancel", cancel, "bad"),
  ];
}

/**
 * Counts the local retries of the subscriptions that have any.
 * @param {Status} status
 * @param {(Subscription & Source)[]} all
 * @param {Child} [aside]
 */
export function localCard(status, all, aside) {
  const rows = all.filter((s) => s.local_retries || s.held_keys || s.held);
  const list = table(rows, [
    ["Subscription", source, "wide"],
    ["Waiting", (s) => stored(status, s.local_retries), "right"],
    ["Held keys", (s) => stored(status, s.held_keys), "right"],
    ["Held messages", (s) => stored(status, s.held), "right"],
  ]);
  return rows.length > 0 && card("Local retries", aside, list);
}

/** @param {Page<Wait>} page */
function waitsCard({ items, next_after }) {
  const rows = items.map((w) => ({ ...w, id: JSON.stringify([w.endpoint, w.subscription, w.awaits]) }));
  const list = table(rows, [
    ["Subscription", source],
    ["Waiting for", (w) => w.awaits, "wide"],
    ["Messages", (w) => number(w.retries), "right"],
  ]);
  const more = next_after && h("span.muted", {}, `The first ${rows.length}`);
  return rows.length > 0 && card("Waiting for a destination or the handler", more, list);
}

/** @param {Page<HeldKey>} page */
function heldKeysCard({ items, next_after }) {
  const rows = items.map((k) => ({ ...k, id: `${k.retry}/${k.dead_letter}` }));
  const list = table(rows, [
    ["Key", keyLink, "clip"],
    ["Subscription", source],
    ["Held messages", (k) => number(k.held), "right"],
    ["Waits for", holder],
    ["Actions", (k) => k.retry && runNowButton(k.retry), "change"],
  ]);
  const more = next_after && h("span.muted", {}, `The ${shownKeys} with the most messages`);
  return rows.length > 0 && card("Held keys", more, list);
}

/** Only a whole text key can be a filter. @param {Pick<HeldKey, "endpoint" | "subscription" | "key">} held */
export function keyLink({ endpoint, subscription, key }) {
  const text = h("code", {}, inline(key));
  return key.encoding === "text" && !key.truncated
    ? link(text, "retries", { endpoint, subscription, key: key.data })
    : text;
}

/** @param {HeldKey} held */
function holder({ due = "", dead_letter: id, awaits }) {
  if (awaits) return `A publish to ${awaits}`;
  if (!id) return ["A retry, due ", time(due)];
  return ["Replay or deletion of ", link(`dead letter ${id}`, "dead-letters/show", { id })];
}

/** @param {string} id */
function runNowButton(id) {
  return button("Run now", async () => {
    await post(`retries/${id}/run-now`);
    return "The retry is due now.";
  });
}
