// SPDX-License-Identifier: Apache-2.0

/** @import { Child, Found, Status, View } from "./types.js" */
import { refreshNow } from "./actions.js";
import { get } from "./api.js";
import { h } from "./dom.js";
import { errorText, number, plural } from "./format.js";
import { matchesTable, placesList } from "./matches.js";
import { selectionToolbar } from "./selection.js";
import { card, empty, heading, link, pager, source } from "./widgets.js";

const pageSize = 50;

/**
 * A search runs once, beside the page's refreshes, because it may scan every queue.
 * @typedef {object} Search
 * @property {AbortController} controller
 * @property {Found} found the responses so far
 * @property {boolean} [done]
 * @property {string} [problem]
 */

/** @type {Search | undefined} */
let current;

export function endSearch() {
  current?.controller.abort();
  current = undefined;
}

/** Takes a message ID out of a text or JSON log line, and removes quotes. @param {string} query */
function parseQuery(query) {
  const id = query.match(/\bmessage_id"?\s*[=:]\s*("(?:[^"\\]|\\.)*"|\S+)/)?.[1];
  const term = id ?? query.trim();
  const unquoted = term.match(/^(["'`])(.+)\1,?$/)?.[2] ?? term;
  return { term: id ? unquoted.replace(/\\(["\\])/g, "$1") : unquoted, isID: Boolean(id) };
}

/** A service that redacts anything does not search for text. @param {Status} status */
export function searchHint({ redacted }) {
  return redacted ? "Message ID (text search is off)" : "Key, message ID or text";
}

/** @param {Found} found @param {Found} next @returns {Found} */
function append(found, next) {
  const finished = found.places.filter((p) => p.status !== "pending" && !next.places.some((n) => n.name === p.name));
  return {
    ...next,
    items: [...found.items, ...next.items],
    places: [...finished, ...next.places],
    examined: found.examined + next.examined,
    opaque: (found.opaque ?? 0) + (next.opaque ?? 0),
  };
}

/**
 * Returns the page's search, and starts it at the first call.
 * @param {"find" | "queued"} path
 * @param {Record<string, string>} params
 */
export function search(path, params) {
  if (current) return current;
  /** @type {Search} */
  const s = { controller: new AbortController(), found: { items: [], places: [], examined: 0 } };
  const { signal } = s.controller;
  const readPages = async () => {
    do {
      const page = { after: s.found.next_after ?? params.after ?? "", limit: String(pageSize - s.found.items.length) };
      s.found = append(s.found, await get(path, { ...params, ...page }, signal));
    } while (s.found.next_after && s.found.items.length < pageSize);
  };
  readPages()
    .catch((error) => {
      s.problem = signal.aborted ? "The search was cancelled." : errorText(error);
    })
    .finally(() => {
      s.done = true;
      refreshNow();
    });
  current = s;
  return s;
}

/**
 * Shows a search's progress, its matches and its places.
 * @param {Search} s
 * @param {string} route
 * @param {Record<string, string>} params
 * @returns {Promise<Child>}
 */
export async function results({ controller, found, done, problem }, route, params) {
  // Dead letters can be deleted from this list, so they are read again.
  const ids = found.items.flatMap((m) => (m.kind === "dead_letter" ? [m.id] : []));
  const letters = ids.length ? (await get("dead-letters", { ids: ids.join(",") })).items : [];
  const matches = found.items.filter((m) => m.kind !== "dead_letter" || letters.some((l) => l.id === m.id));

  const cancel = h("button", { type: "button" }, "Cancel search");
  cancel.onclick = () => controller.abort();
  const progress = `${done ? "Found" : "Searching… found"} ${number(matches.length)} among ${plural(found.examined, "message")}`;
  const none = done && !problem && empty("No waiting messages found", "Handled messages are not stored.");
  const notices = [
    problem && h("p.notice.warn", {}, problem),
    found.inbox?.map((a) => h("p.notice", {}, "Inbox of ", source(a), `, for this message ID: ${a.answer}`)),
  ];
  return [
    h("div", {}, notices),
    card(
      progress,
      done ? pager(found, route, params) : cancel,
      letters.length > 0 && selectionToolbar(letters),
      matches.length ? matchesTable(matches) : none,
      placesList(found),
    ),
  ];
}

/** @type {View} */
export async function searchView(status, params) {
  const { term, isID } = params.key ? { term: params.key, isID: false } : parseQuery(params.q ?? params.text ?? "");
  if (!term) return empty("Nothing to search for", searchHint(status));
  const exact = params.key ? "key" : isID && "message_id";
  const by = exact || "q";
  const subtitle = { key: "the key", message_id: "the ID", q: "the key, ID or text" }[by];
  const narrower = !exact && !status.redacted && link("Search by key only", "search", { key: term });
  return [
    heading("Search", [`Messages with ${subtitle} `, h("code", {}, term)], narrower),
    await results(search("find", { [by]: term, after: params.after ?? "" }), "search", params),
  ];
}
