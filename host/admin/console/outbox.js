// SPDX-License-Identifier: Apache-2.0

/** @import { Retry, Status, View } from "./types.js" */
import { ask, askToDiscard, button } from "./actions.js";
import { get, getOne, post } from "./api.js";
import { h } from "./dom.js";
import { number } from "./format.js";
import { copyableID } from "./ids.js";
import { messageCard, payloadCell } from "./message.js";
import { card, empty, emptyPage, facts, heading, link, pager, table } from "./widgets.js";

/** The host stops counting the outbox here. */
const countLimit = 10_000;

const showAll = () => link("Show the whole outbox", "retries/outbox");

/** @param {Status} status */
export function outboxLink({ journal, counts_stale, outbox = 0 }) {
  const count = `${number(outbox)}${outbox >= countLimit ? " or more" : ""} waiting`;
  const text = `Outbox: ${counts_stale ? "unknown" : count}`;
  return journal ? link(text, "retries/outbox") : h("span.muted", {}, text);
}

/** @type {View} */
export async function outboxView(status, params) {
  const scope = [params.destination && ` for ${params.destination}`, params.endpoint && ` on ${params.endpoint}`];
  const subtitle = ["Messages", scope, " that transactions have committed and that are not yet published."];
  const page = await get("retries/outbox", params);
  const list = table(page.items, [
    ["ID", (m) => copyableID(m.id, "retries/outbox/show")],
    ["Destination", (m) => m.destination],
    ["Payload", (m) => payloadCell({ ...m, error: failure(status, m) }), "clip"],
    ["Actions", (m) => h("div.actions", {}, outboxButtons(m)), "change"],
  ]);
  return [
    heading("Outbox", subtitle, scope.some(Boolean) && showAll()),
    card(
      "Waiting messages, oldest first",
      pager(page, "retries/outbox", params),
      page.items.length
        ? list
        : emptyPage(params, empty("No waiting messages", "Parked messages are listed among the retries.")),
    ),
  ];
}

/** @type {View} */
export async function outboxMessageView(status, { id }) {
  const m = await getOne("retries", id);
  if (!m) return empty("This message is no longer in the outbox", showAll());
  const error = failure(status, m);
  const summary = facts({
    Error: error && h("code.bad", {}, error),
    ID: copyableID(m.id),
    "Message ID": m.message_id && h("code", {}, m.message_id),
    Destination: m.destination,
  });
  return [heading(m.id, "Outbox message", outboxButtons(m)), card("Publish", "", summary), messageCard(m)];
}

/** Returns why a message is damaged, or why this replica could not publish it. @param {Status} status @param {Retry} m */
function failure({ endpoints }, m) {
  return m.error ?? endpoints.flatMap((e) => e.failing ?? []).find((d) => d.outbox_id === m.id)?.reason;
}

/** @param {string} id */
export function parkButton(id) {
  return button("Park", () =>
    ask(
      `Park ${id}?`,
      h("p", {}, "It becomes a retry and is tried again later. Later messages pass it, even those with the same key."),
      h("button.primary", {}, "Park"),
      async () => `The message is now retry ${(await post(`retries/${id}/park`)).retry}.`,
    ),
  );
}

/** @param {Retry} message */
function outboxButtons({ id }) {
  const cancel = () =>
    askToDiscard(
      `Discard ${id}?`,
      h("p", {}, "The message is discarded, although its transaction has committed. This cannot be undone."),
      () => post(`retries/${id}/cancel`).then(() => "The outbox message was cancelled."),
    );
  return [parkButton(id), button("Cancel", cancel, "bad")];
}
