// SPDX-License-Identifier: Apache-2.0

/** @import { Child, Letter } from "./types.js" */
import { refreshNow } from "./actions.js";
import { h } from "./dom.js";
import { attempt, inline, preview } from "./format.js";
import { copyableID } from "./ids.js";
import { letterButtons } from "./replays.js";
import { badge, card, source, table, time } from "./widgets.js";

/** The IDs of the ticked dead letters. @type {Set<string>} */
export const selected = new Set();

/** Returns the buttons for the ticked dead letters. @param {Letter[]} letters */
export function selectionToolbar(letters) {
  const ticked = () => letters.filter((l) => selected.has(l.id));
  const buttons = letterButtons(() => {
    const all = ticked();
    return { selection: { ids: all.map((l) => l.id) }, count: all.length, sources: all };
  });
  return h(
    "div.toolbar.change",
    {},
    h("label", {}, checkbox(letters, "Select all"), ` ${ticked().length} selected`),
    h("fieldset.actions", ticked().length ? {} : { disabled: "" }, buttons),
  );
}

/** Lists dead letters, which can be ticked. @param {string} title @param {Child} pages @param {Letter[]} letters */
export function lettersCard(title, pages, letters) {
  const list = table(letters, [
    ["ID", (l) => [checkbox([l], `Select ${l.id}`), copyableID(l.id, "dead-letters/show")]],
    ["Subscription", (l) => [source(l), " ", l.replay && badge("replaying")]],
    ["Stored", (l) => time(l.time)],
    ["Attempts", (l) => attempt(l.attempts), "right"],
    ["Error", (l) => l.error, "clip"],
    ["Payload", payload, "clip"],
  ]);
  return card(title, pages, selectionToolbar(letters), list);
}

/** @param {Letter} letter */
function payload(letter) {
  const key = letter.held_key ?? letter.key;
  return [
    h("code", {}, preview(letter)),
    letter.type && h("p.muted", {}, `Type: ${letter.type}`),
    key && h("p.muted", {}, `Key: ${inline(key)} `, letter.held_key && badge("held")),
  ];
}

/** @param {{id: string}[]} letters @param {string} label */
export function checkbox(letters, label) {
  const box = /** @type {HTMLInputElement} */ (h("input.change", { type: "checkbox", "aria-label": label }));
  box.checked = letters.every((l) => selected.has(l.id));
  box.onclick = ({ target }) => {
    for (const { id } of letters) selected[/** @type {HTMLInputElement} */ (target).checked ? "add" : "delete"](id);
    refreshNow();
  };
  return box;
}
