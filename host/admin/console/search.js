// SPDX-License-Identifier: Apache-2.0

/** @import { Child, Found, Match, Routes, Status, View } from "./types.js" */
import { refreshNow } from "./actions.js";
import { get } from "./api.js";
import { h } from "./dom.js";
import { errorText, number, plural } from "./format.js";
import { shellUnquote } from "./ids.js";
import { matchesTable, placesList } from "./matches.js";
import { selectionToolbar } from "./selection.js";
import { card, empty, emptyPage, heading, link, pager, source, time } from "./widgets.js";

const pageSize = 50;

/**
 * A search runs once, beside the page's refreshes, because it may scan every queue.
 * @typedef {object} Search
 * @property {AbortController} controller
 * @property {Found} found the responses so far
 * @property {string} [done] when the search ended
 * @property {string} [problem]
 */

/** @type {Search | undefined} */
let current;

export function endSearch() {
  current?.controller.abort();
  current = undefined;
}

/** @param {string} text */
function unquote(text) {
  return text.match(/^(["'`])(.+)\1,?$/)?.[2] ?? text;
}

/** Takes the message ID out of a text or JSON log line. @param {string} line */
function loggedID(line) {
  const id = line.match(/\bmessage_id"?\s*[=:]\s*("(?:[^"\\]|\\.)*"|\S+)/)?.[1];
  return id && unquote(id).replace(/\\(["\\])/g, "$1");
}

/**
 * Turns the page's parameters into those of the API, and describes them.
 * @param {Record<string, string>} params
 * @returns {{query: Record<string, string>, subject: Child} | undefined}
 */
function parseQuery({ key, message_id, q, text }) {
  const code = (/** @type {string} */ term) => h("code", {}, term);
  if (key) return { query: { key }, subject: ["the key ", code(key)] };
  if (message_id) return { query: { message_id }, subject: ["the ID ", code(message_id)] };
  const typed = (q ?? text ?? "").trim();
  if (!typed) return undefined;
  const term = shellUnquote(typed) ?? unquote(typed);
  const id = loggedID(typed);
  // What looks like a log line may be a payload with a field of that name.
  if (id) return { query: { q: term, message_id: id }, subject: ["the whole text, or the ID ", code(id)] };
  return { query: { q: term }, subject: ["the key, ID or text ", code(term)] };
}

/** A service that redacts anything does not search for text. @param {Status} status */
export function searchHint({ redacted }) {
  return redacted ? "ID (text search is off)" : "Key, ID or text";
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
      s.done = new Date().toISOString();
      refreshNow();
    });
  current = s;
  return s;
}

/**
 * Reads every page of a list, because large messages end a page early.
 * @template {"dead-letters" | "retries"} Path
 * @param {Path} path
 * @param {Record<string, string>} params
 * @returns {Promise<Routes[Path]["items"][number][]>}
 */
async function readAll(path, params) {
  const { items, next_after: after } = await get(path, params);
  return after ? [...items, ...(await readAll(path, { ...params, after }))] : items;
}

/**
 * Reads the matches of one kind again, to see which are still stored.
 * @template {"dead-letters" | "retries"} Path
 * @param {Path} path
 * @param {Match["kind"]} kind
 * @param {Found} found
 */
async function reread(path, kind, found) {
  const ids = found.items.flatMap((m) => (m.kind === kind ? [m.id] : []));
  return ids.length ? readAll(path, { ids: ids.join(",") }) : [];
}

/** Claims that nothing waits only if the search has looked everywhere. @param {Found} found */
function noMatches({ items, places, opaque }) {
  if (items.length) return empty("The matches have moved or are gone", "Search again to see where they are now.");
  if (opaque || places.some((p) => p.status !== "searched")) {
    return empty(
      "No match in what could be searched",
      "The message may wait in a place that was not searched: see below.",
    );
  }
  return empty("No waiting messages found", "Handled messages are not stored.");
}

/**
 * Shows a search's progress, its matches and its places.
 * @param {Search} s
 * @param {string} route
 * @param {Record<string, string>} params
 * @returns {Promise<Child>}
 */
export async function results({ controller, found, done, problem }, route, params) {
  const [letters, retries] = await Promise.all([
    reread("dead-letters", "dead_letter", found),
    reread("retries", "retry", found),
  ]);
  /** @type {Record<string, {id: string}[] | undefined>} */
  const stored = { dead_letter: letters, retry: retries };
  const matches = found.items.filter((m) => stored[m.kind]?.some(({ id }) => id === m.id) ?? true);

  const cancel = h("button", { type: "button" }, "Cancel search");
  cancel.onclick = () => controller.abort();
  const again = h("button", { type: "button" }, "Search again");
  again.onclick = () => {
    endSearch();
    refreshNow();
  };
  const progress = `${done ? "Found" : "Searching… found"} ${number(matches.length)} among ${plural(found.examined, "message")}`;
  const none = done && !problem && emptyPage(params, noMatches(found));
  const notices = [
    problem && h("p.notice.warn", {}, problem),
    found.inbox?.map((a) => h("p.notice", {}, "Inbox of ", source(a), `, for this message ID: ${a.answer}`)),
  ];
  return [
    h("div", {}, notices),
    card(
      progress,
      done ? [h("span.muted", {}, "Searched ", time(done)), again, pager(found, route, params)] : cancel,
      letters.length > 0 && selectionToolbar(letters),
      matches.length ? matchesTable(matches) : none,
      placesList(found),
    ),
  ];
}

/** @type {View} */
export async function searchView(status, params) {
  const parsed = parseQuery(params);
  if (!parsed) return empty("Nothing to search for", searchHint(status));
  const { query, subject } = parsed;
  const mayBeKey = query.q && !query.message_id && !status.redacted;
  const narrower = mayBeKey && link("Search by key only", "search", { key: query.q });
  return [
    heading("Search", ["Messages with ", subject], narrower),
    await results(search("find", { ...query, after: params.after ?? "" }), "search", params),
  ];
}
