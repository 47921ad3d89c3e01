// SPDX-License-Identifier: Apache-2.0

/** @import { Child, Group, View } from "./types.js" */
import { ask, button } from "./actions.js";
import { get, getOne, post } from "./api.js";
import { h } from "./dom.js";
import { editButton } from "./edit.js";
import { attempt, inline, number, plural } from "./format.js";
import { copyableID } from "./ids.js";
import { historyCard, messageCard } from "./message.js";
import { unlisted } from "./problems.js";
import { exportButton, letterButtons, replaysCard } from "./replays.js";
import { keyLink } from "./retries.js";
import { lettersCard } from "./selection.js";
import {
  badge,
  card,
  codeBlock,
  empty,
  emptyPage,
  facts,
  heading,
  link,
  pager,
  source,
  table,
  time,
} from "./widgets.js";

/** The server's limit. It stops reading a larger file, which the browser reports as a lost connection. */
const maxImportBytes = 64 << 20;
const howToStore = "Failed messages appear here if the service has a journal and sets dead_letter: {store: true}.";

/** @type {View} */
export async function groupsView(status, params) {
  const scope = params.subscription ? `Messages of ${params.subscription}` : "Messages";
  const title = (/** @type {Child} */ actions) =>
    heading("Dead letters", `${scope} that failed permanently, grouped by error.`, actions);
  const elsewhere = h("div", {}, unlisted(status, "dead_letters"));
  if (!status.journal) return [title(undefined), elsewhere, h("section.card", {}, empty("No journal", howToStore))];
  const [page, replays] = await Promise.all([get("dead-letters/groups", params), replaysCard(status)]);
  const { endpoint, subscription } = params;
  const total = plural(page.total, "dead letter");
  const transfer = [
    button("Import", importFile, "reveals"),
    page.total > 0 && exportButton(`Export ${total}`, () => ({ all: true, endpoint, subscription })),
  ];
  const list = table(page.items, [
    ["Error", (g) => link(pattern(g), "dead-letters/group", { group: g.id }), "wide"],
    ["Subscription", source],
    ["Count", (g) => h("strong", {}, number(g.count)), "right"],
    ["First", (g) => time(g.first)],
    ["Latest", (g) => time(g.last)],
    ["Actions", (g) => h("div.actions", {}, groupButtons(g, false)), "change"],
  ]);
  const content = page.items.length ? list : emptyPage(params, empty("No dead letters in the journal", howToStore));
  return [title(transfer), elsewhere, card(total, pager(page, "dead-letters", params), content), replays];
}

/** @type {View} */
export async function groupView(status, params) {
  const [groups, page] = await Promise.all([
    get("dead-letters/groups", { group: params.group }),
    get("dead-letters", params),
  ]);
  const [group] = groups.items;
  const replays = await replaysCard(status, group);
  if (!group) return [empty("This group is empty", link("Show all dead letters", "dead-letters")), replays];
  const title = `${plural(group.count, "dead letter")}, oldest first`;
  const pages = pager(page, "dead-letters/group", params);
  return [
    heading(pattern(group), source(group), groupButtons(group)),
    replays,
    page.items.length ? lettersCard(title, pages, page.items) : card(title, pages, emptyPage(params, undefined)),
  ];
}

/** @type {View} */
export async function letterView(status, { id }) {
  const l = await getOne("dead-letters", id);
  if (!l) {
    const back = link("Show all dead letters", "dead-letters");
    return [empty("This dead letter is no longer stored", back), await replaysCard(status)];
  }
  const choice = { selection: { ids: [l.id] }, count: 1, sources: [l] };
  const actions = l.replay ? badge("replaying") : [editButton(l), letterButtons(() => choice)];
  const summary = facts({
    Error: h("code.bad", {}, l.error),
    ID: copyableID(l.id),
    "Message ID": l.message_id && h("code", {}, l.message_id),
    Type: l.type,
    [l.key ? "Topic" : "Topic or key"]: l.name,
    Origin: l.origin,
    Key: l.key && h("code", {}, inline(l.key)),
    "Holds key": l.held_key && [
      keyLink({ ...l, key: l.held_key }),
      h(
        "p.warn",
        {},
        `Later messages of this key wait until this one is replayed or deleted: ${number(l.held ?? 0)} so far.`,
      ),
    ],
    Stored: new Date(l.time).toLocaleString(),
    Edited: l.edited && new Date(l.edited).toLocaleString(),
    Attempts: attempt(l.attempts),
    "Failed replays": l.replays > 0 && number(l.replays),
    Stack: l.stack && codeBlock(l.stack),
  });
  return [
    heading(`Dead letter ${l.id}`, source(l), actions),
    card("Failure", link("Similar failures", "dead-letters/group", { group: l.group }), summary),
    messageCard(l),
    h("div.beside", {}, historyCard(l.history), l.original && messageCard(l.original, "Original message")),
    l.replay && (await replaysCard(status)),
  ];
}

/** @param {Group} group */
function pattern(group) {
  return group.pattern || "(no error text)";
}

/** The buttons spare dead letters that arrive while their dialog is open. @param {Group} group */
function groupButtons(group, canExport = true) {
  const sources = [{ ...group, error: pattern(group) }];
  const selection = { group: group.id, until: group.last };
  return letterButtons(() => ({ selection, count: group.count, sources }), canExport);
}

function importFile() {
  const field = h("label.field", {}, "Export file", h("input", { name: "file", type: "file", required: "" }));
  const content = [field, h("p.muted", {}, "Dead letters that are already stored are skipped. None is replayed.")];
  return ask("Import dead letters", content, h("button.primary", {}, "Import"), async (form) => {
    const file = /** @type {File} */ (form.get("file"));
    if (file.size > maxImportBytes) throw new Error("The file is larger than 64 MiB. Use longshore dlq import.");
    const { added, skipped } = await post("dead-letters/import", file);
    return `Imported ${plural(Number(added), "dead letter")} and skipped ${number(Number(skipped))}.`;
  });
}
