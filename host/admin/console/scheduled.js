// SPDX-License-Identifier: Apache-2.0

/** @import { Scheduled, View } from "./types.js" */
import { ask, askToDiscard, button } from "./actions.js";
import { get, getOne, post } from "./api.js";
import { h } from "./dom.js";
import { number } from "./format.js";
import { copyableID, shellQuote, shellUnquote } from "./ids.js";
import { messageCard, payloadCell } from "./message.js";
import { bothLists, queuedCard, queuedCount } from "./queue.js";
import { card, empty, emptyPage, facts, heading, link, messageLink, pager, table, time } from "./widgets.js";

const showAll = () => link("Show all scheduled messages", "scheduled");

/** @type {View} */
export async function scheduledView(status, params) {
  const { name, endpoint = "", after = "" } = params;
  const subtitle = "Messages that the application has published for a later time.";
  const title = heading("Scheduled", subtitle, status.journal && findForm(name));
  const inQueues = queuedCount(status, "queued_delayed");
  const queueTitle = inQueues && !endpoint ? `${number(inQueues)} delayed in queues` : "Delayed messages in queues";
  const queued = () => !name && queuedCard(queueTitle, { endpoint, state: "scheduled" });
  if (!status.journal) {
    const none = h("section.card", {}, empty("No journal", "Add a journal to list scheduled messages."));
    return [title, bothLists(true, inQueues, none, await queued())];
  }
  const page = await (name ? getNamed(name) : get("scheduled", { endpoint, after }));
  const none = name
    ? empty("No message has this name", "Enter the whole name. The message may have been sent or cancelled.")
    : empty("No scheduled messages in the journal", "Messages that the broker delays itself are not stored there.");
  const count = status.counts_stale ? "Count unknown" : `${number(status.scheduled ?? 0)} scheduled in the journal`;
  const scope = endpoint ? `Messages for ${endpoint}` : count;
  const list = card(
    name ? "Matching message" : scope,
    name ? showAll() : pager(page, "scheduled", params),
    page.items.length ? scheduledTable(page.items) : emptyPage(params, none),
  );
  return [title, bothLists(!page.items.length, inQueues, list, await queued())];
}

/** Accepts a name, or the ID that the lists show for it. @param {string} name */
async function getNamed(name) {
  const page = await get("scheduled", { id: `name:${name}` });
  const id = shellUnquote(name.trim()) ?? name.trim();
  return page.items.length || !id.startsWith("name:") ? page : get("scheduled", { id });
}

/** @param {Scheduled[]} messages */
function scheduledTable(messages) {
  return table(messages, [
    ["ID", (m) => copyableID(m.id, "scheduled/show")],
    ["Destination", (m) => m.destination],
    ["Due", due],
    ["Payload", payloadCell, "clip"],
    ["Actions", (m) => h("div.actions", {}, scheduledButtons(m)), "change"],
  ]);
}

/** @type {View} */
export async function scheduledMessageView(_, { id }) {
  const m = await getOne("scheduled", id);
  if (!m) return empty("This message is no longer scheduled", showAll());
  const summary = facts({
    Error: m.error && h("code.bad", {}, m.error),
    ID: copyableID(m.id),
    "Message ID": messageLink(m.message_id),
    Destination: m.destination,
    Due: due(m),
  });
  const title = heading(shellQuote(m.id), "Scheduled message", scheduledButtons(m));
  return [title, card("Schedule", "", summary), messageCard(m)];
}

function findForm(name = "") {
  const input = h("input", { value: name, placeholder: "Name", "aria-label": "Name", autocapitalize: "off" });
  const form = h("form.find", {}, input, h("button", {}, "Find"));
  form.onsubmit = (event) => {
    event.preventDefault();
    location.hash = `#/scheduled?${new URLSearchParams({ name: /** @type {HTMLInputElement} */ (input).value })}`;
  };
  return form;
}

/** @param {Scheduled} m */
function due(m) {
  return [time(m.due), h("div.muted", {}, new Date(m.due).toLocaleString())];
}

/** @param {Scheduled} m */
function scheduledButtons(m) {
  const id = () => h("p", {}, h("code", {}, shellQuote(m.id)));
  /** @param {string} warning */
  const details = (warning) => [id(), h("p", {}, `${warning} This cannot be undone.`)];
  /** @param {string} route @param {string} result */
  const change = (route, result) => () => post(`scheduled/${route}`, { id: m.id }).then(() => result);
  const send = () =>
    ask(
      "Send this message now?",
      details("It is sent before its time."),
      h("button.primary", {}, "Send now"),
      change("send-now", "The message is due now."),
    );
  const cancel = () =>
    askToDiscard(
      "Discard this scheduled message?",
      details("It is never sent."),
      change("cancel", "The scheduled message was cancelled."),
    );
  return [button("Send now", send), button("Cancel", cancel, "bad")];
}
