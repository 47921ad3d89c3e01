// SPDX-License-Identifier: Apache-2.0

/** @import { Excerpt, Group, Letter, View } from "./types.js" */
import { get, getLetter } from "./api.js";
import { h } from "./dom.js";
import { hexDump, indentJSON, inline, number, plural } from "./format.js";
import { replayAndDeleteButtons, replaysCard } from "./replays.js";
import { badge, card, codeBlock, empty, facts, heading, link, pager, source, table, time } from "./widgets.js";

const howToStore = "Failed messages appear here if the service has a journal and sets dead_letter: {store: true}.";

/** @type {View} */
export async function groupsView(status, params) {
  const scope = params.subscription ? `Messages of ${params.subscription}` : "Messages";
  const title = heading("Dead letters", `${scope} that failed permanently, grouped by error.`);
  if (!status.journal) return [title, h("section.card", {}, empty("No journal", howToStore))];
  const [page, replays] = await Promise.all([get("dead-letters/groups", params), replaysCard()]);
  const list = table(page.items, [
    ["Error", (g) => link(pattern(g), "dead-letters/group", { group: g.id }), "wide"],
    ["Subscription", source],
    ["Count", (g) => h("strong", {}, number(g.count)), "right"],
    ["First", (g) => time(g.first)],
    ["Latest", (g) => time(g.last)],
    ["Actions", (g) => h("div.actions", {}, groupButtons(g)), "right"],
  ]);
  const content = page.items.length ? list : empty("No dead letters", howToStore);
  return [title, card(plural(page.total, "dead letter"), pager(page, "dead-letters", params), content), replays];
}

/** @type {View} */
export async function groupView(_, params) {
  const [groups, page] = await Promise.all([
    get("dead-letters/groups", { group: params.group }),
    get("dead-letters", params),
  ]);
  const [group] = groups.items;
  const replays = await replaysCard(group);
  if (!group) return [empty("This group is empty", link("Show all dead letters", "dead-letters")), replays];
  const list = table(page.items, [
    ["ID", (l) => link(`#${l.id}`, "dead-letters/show", { id: l.id })],
    ["Stored", (l) => time(l.time)],
    ["Attempts", (l) => attempt(l.attempts), "right"],
    ["Error", (l) => l.error, "clip"],
    ["Payload", (l) => h("code", {}, inline(l.payload)), "clip"],
  ]);
  return [
    heading(pattern(group), source(group), groupButtons(group)),
    replays,
    card(`${plural(group.count, "dead letter")}, oldest first`, pager(page, "dead-letters/group", params), list),
  ];
}

/** @type {View} */
export async function letterView(_, { id }) {
  const l = id && (await getLetter(id));
  if (!l) return empty("This dead letter is no longer stored", link("Show all dead letters", "dead-letters"));
  const actions = l.replay ? badge("replaying") : replayAndDeleteButtons({ ids: [l.id] }, 1, l.error, source(l));
  const summary = facts({
    Error: h("code.bad", {}, l.error),
    "Message ID": l.message_id && h("code", {}, l.message_id),
    "Topic or key": l.name,
    Stored: new Date(l.time).toLocaleString(),
    Attempts: attempt(l.attempts),
    "Failed replays": l.replays > 0 && number(l.replays),
    Stack: l.stack && codeBlock(l.stack),
  });
  return [
    heading(`Dead letter #${l.id}`, source(l), actions),
    card("Failure", link("Similar failures", "dead-letters/group", { group: l.group }), summary),
    payloadCard(l.payload),
    historyCard(l),
    headersCard(l),
  ];
}

/** @param {Group} group */
function pattern(group) {
  return group.pattern || "(no error text)";
}

/** @param {number} n 0 if unknown */
function attempt(n) {
  return n ? number(n) : "unknown";
}

/** The buttons spare dead letters that arrive while their dialog is open. @param {Group} group */
function groupButtons(group) {
  return replayAndDeleteButtons({ group: group.id, until: group.last }, group.count, pattern(group), source(group));
}

/** @param {Excerpt} payload */
function payloadCard({ encoding, data, size, truncated }) {
  const note = [plural(size, "byte"), truncated && ". Only the start is shown; longshore dlq export has all of it."];
  return card("Payload", h("span.muted", {}, note), codeBlock(encoding === "hex" ? hexDump(data) : indentJSON(data)));
}

/** @param {Letter} letter */
function historyCard({ history }) {
  if (!history) return undefined;
  const list = table(history, [
    ["Attempt", (a) => [attempt(a.number), a.replay && h("span.muted", {}, ` in replay ${a.replay}`)]],
    ["Time", (a) => new Date(a.time).toLocaleString()],
    ["Error", (a) => a.error, "wide"],
  ]);
  return card("Attempt history", "", list);
}

/** @param {Letter} letter */
function headersCard({ headers, omitted_headers = 0 }) {
  if (!headers) return undefined;
  const list = table(headers, [
    ["Name", (header) => h("code", {}, header.name)],
    ["Value", (header) => h("code", {}, inline(header.value)), "wide"],
  ]);
  return card("Headers", omitted_headers > 0 && `${number(omitted_headers)} more not shown`, list);
}
