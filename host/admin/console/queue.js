// SPDX-License-Identifier: Apache-2.0

/** @import { Match, Status, View } from "./types.js" */
import { ask, askToDiscard, button } from "./actions.js";
import { get, getOne, post } from "./api.js";
import { h } from "./dom.js";
import { number, plural } from "./format.js";
import { copyableID } from "./ids.js";
import { placesList } from "./matches.js";
import { messageCard } from "./message.js";
import { endSearch, results, search } from "./search.js";
import { badge, card, empty, facts, heading, link, messageLink, table, time } from "./widgets.js";

const shownInCard = 10;

/** @param {Status} status @param {"queued_retries" | "queued_delayed"} count */
export function queuedCount({ pending = [] }, count) {
  return pending.reduce((sum, p) => sum + (p[count] ?? 0), 0);
}

/**
 * Orders a page's two lists. An empty journal comes second, or the page would seem to contradict its tab.
 * @param {boolean} isEmpty the journal has no messages for the page
 * @param {number} queued the number of messages in queues
 * @param {Element} journalCard
 * @param {Element | false} queueCard
 */
export function bothLists(isEmpty, queued, journalCard, queueCard) {
  journalCard.setAttribute("data-key", "journal");
  if (queueCard) queueCard.setAttribute("data-key", "queues");
  return isEmpty && queued > 0 ? [queueCard, journalCard] : [journalCard, queueCard];
}

/**
 * Lists the newest matches at the brokers, below a list of the journal.
 * @param {string} title
 * @param {Record<string, string>} filters
 */
export async function queuedCard(title, filters) {
  const found = await get("queued", { ...filters, limit: String(shownInCard) });
  const list = table(found.items, [
    ["ID", (m) => copyableID(m.id, "queue/show")],
    ["Queue", (m) => [m.name, h("span.muted", {}, ` for ${m.group ?? "no group"}`)]],
    ["Attempt", (m) => number(m.attempts), "right"],
    ["Due", (m) => m.due && time(m.due)],
    ["Payload", (m) => [h("code", {}, m.preview), m.error && h("p.bad", {}, m.error)], "clip"],
    ["Actions", (m) => !m.foreign && h("div.actions", {}, queuedButtons(m)), "change"],
  ]);
  const more = found.next_after && link("Show all", "queue", filters);
  return card(title, more, found.items.length > 0 && list, placesList(found));
}

/** @type {View} */
export async function queueView(_, params) {
  const s = search("queued", params);
  const scope = [params.topic && ` of ${params.topic}`, params.state && ` in the state ${params.state}`];
  const isWholeGroup = params.endpoint && params.topic && !params.state && !params.key;
  const own = s.found.items.find((m) => !m.foreign);
  return [
    heading("Queue", ["Messages", scope, " at the broker, newest first."], isWholeGroup && own && purgeButton(own)),
    await results(s, "queue", params),
  ];
}

/** @type {View} */
export async function queuedMessageView(_, { id }) {
  const m = await getOne("queued", id);
  if (!m) return empty("This message is no longer in its queue", link("Show the queues", "queue"));
  const summary = facts({
    ID: copyableID(m.id),
    "Message ID": messageLink(m.message_id),
    Attempts: number(m.attempt),
    Due: hasDelay(m) && time(m.due),
    "Last error": m.error && h("code.bad", {}, m.error),
  });
  return [
    heading("Queued message", m.destination, queuedButtons(m)),
    card("Delivery", badge(m.state), summary),
    messageCard(m),
  ];
}

/** @param {{state?: string}} message */
function hasDelay({ state }) {
  return state === "waiting" || state === "scheduled";
}

/** @param {{id: string, state?: string}} m */
function queuedButtons(m) {
  const run = () => post(`queued/${m.id}/run-now`).then(() => "The message is due now.");
  const runEarly = () =>
    ask("Run this message now?", h("p", {}, "It runs before its time."), h("button.primary", {}, "Run now"), run);
  const cancel = () =>
    askToDiscard("Discard this queued message?", h("p", {}, "Its group never handles it. This cannot be undone."), () =>
      post(`queued/${m.id}/cancel`).then(() => "The queued message was cancelled."),
    );
  return [
    hasDelay(m) && button("Run now", m.state === "scheduled" ? runEarly : run),
    m.state !== "running" && button("Cancel", cancel, "bad"),
  ];
}

/** @param {Match} member a message of the group */
function purgeButton({ endpoint, name: topic, group }) {
  const warning = h("p", {}, "All of its messages are deleted unhandled, except leased ones. This cannot be undone.");
  const purge = async () => {
    const { deleted, leased } = await post("queued/purge", { endpoint, topic, group, confirm: true });
    endSearch();
    return `Deleted ${plural(Number(deleted), "message")}, and skipped ${number(Number(leased))} leased.`;
  };
  const submit = () => h("button.danger", {}, "Delete all messages");
  return button(
    "Purge",
    () => ask(`Purge this service's queue of ${topic}?`, warning, submit(), purge, "Keep messages"),
    "bad",
  );
}
