// SPDX-License-Identifier: Apache-2.0

/** @import { Child, Page } from "./types.js" */
import { h } from "./dom.js";
import { fromNow } from "./format.js";

const tones = {
  good: ["ready", "up", "open", "caught up", "done"],
  warn: ["paused", "tripped", "restarting", "disconnected", "parked", "held", "stopped", "partly failed", "stale"],
  bad: ["not ready", "offline", "down", "lost", "failing", "failed", "blocked"],
};

/** @param {string} state */
export function badge(state) {
  const [tone] = Object.entries(tones).find(([, states]) => states.includes(state)) ?? ["muted"];
  return h(`span.badge.${tone}`, {}, state);
}

/** @param {Child} text @param {string} route @param {Record<string, string | undefined>} params */
export function link(text, route, params = {}) {
  const given = Object.entries(params).flatMap(([name, value]) => (value ? [[name, value]] : []));
  const query = String(new URLSearchParams(given));
  return h("a", { href: `#/${route}${query && `?${query}`}` }, text);
}

/** Links to the search for a message ID. @param {string} [id] */
export function messageLink(id) {
  return id && link(h("code", {}, id), "search", { message_id: id });
}

/** @param {string} datetime */
export function time(datetime) {
  return h("time", { datetime, title: new Date(datetime).toLocaleString() }, fromNow(datetime));
}

/** @param {{subscription: string, endpoint: string}} of */
export function source({ subscription, endpoint }) {
  return [subscription, h("span.muted", {}, ` on ${endpoint}`)];
}

/** @param {string} title @param {Child} subtitle @param {Child} [actions] */
export function heading(title, subtitle, actions) {
  const text = h("div", {}, h("h1", {}, title), h("p.muted", {}, subtitle));
  return h("header.heading", {}, text, h("div.actions", {}, actions));
}

/** @param {Child} title @param {Child} aside @param {Child[]} content */
export function card(title, aside, ...content) {
  return h("section.card", {}, h("header", {}, h("h2", {}, title), h("div.actions", {}, aside)), content);
}

/** @param {string} title @param {Child} hint */
export function empty(title, hint) {
  return h("div.empty", {}, h("strong", {}, title), h("p.muted", {}, hint));
}

/** Lists the entries that have a value. @param {Record<string, Child>} entries @param {"facts" | "tiles"} layout */
export function facts(entries, layout = "facts") {
  const shown = Object.entries(entries).filter(([, value]) => value);
  const rows = shown.map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value)));
  return h(`dl.${layout}`, {}, rows);
}

/** @param {string} text */
export function codeBlock(text) {
  return h("pre", { tabindex: 0 }, text);
}

/**
 * @template {object} Row
 * @param {Row[]} rows
 * @param {[title: string, cell: (row: Row) => Child, layout?: "right" | "wide" | "name" | "clip" | "change"][]} columns
 */
export function table(rows, columns) {
  const head = columns.map(([title, , layout = ""]) => h("th", { scope: "col", class: layout }, title));
  const body = rows.map((row) => {
    const cells = columns.map(([title, cell, layout = ""]) =>
      h("td", { class: layout, "data-title": title }, cell(row)),
    );
    return h("tr", "id" in row ? { "data-key": String(row.id) } : {}, cells);
  });
  return h("div.scroll", {}, h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body)));
}

/**
 * Replaces a list that has no rows. A later page can become empty while earlier ones still have rows.
 * @param {Record<string, string>} params
 * @param {Child} none is shown if the whole list is empty
 */
export function emptyPage({ after }, none) {
  return after ? empty("Nothing more on this page", "Choose First page to see the rest.") : none;
}

/** @param {Page<unknown>} page @param {string} route @param {Record<string, string>} params */
export function pager({ next_after }, route, { after, ...filters }) {
  return [
    after && link("First page", route, filters),
    next_after && link("Next page", route, { ...filters, after: next_after }),
  ];
}
