// SPDX-License-Identifier: Apache-2.0

/** @import { Letter, Page, Retry, Status, View } from "./types.js" */
import { refreshNow } from "./actions.js";
import { get } from "./api.js";
import { h } from "./dom.js";
import { errorText } from "./format.js";
import { retriesTable } from "./retries.js";
import { scheduledTable } from "./scheduled.js";
import { lettersCard } from "./selection.js";
import { card, empty, heading, link, pager } from "./widgets.js";

/**
 * A search runs once, beside the page's refreshes, because it may scan the whole journal.
 * @typedef {object} Search
 * @property {AbortController} controller
 * @property {boolean} byID
 * @property {Page<Letter>} [letters]
 * @property {Page<Retry>} [retries] includes scheduled messages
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

/** A service that redacts anything refuses to search for text. @param {Status} status */
export function searchHint({ redacted }) {
  return redacted ? "Message ID (text search is off)" : "Message ID or text";
}

/** @param {Status} status @param {Record<string, string>} params */
function start({ redacted }, { q = "", text, after = "" }) {
  const { term, isID } = parseQuery(q);
  /** @type {Search} */
  const s = { controller: new AbortController(), byID: !text };
  const { signal } = s.controller;
  const findLetters = async () => {
    const exact = s.byID && (await get("dead-letters", { message_id: term, after }, signal));
    s.byID = exact && (isID || Boolean(redacted) || exact.items.length > 0);
    s.letters = exact && s.byID ? exact : await get("dead-letters", { text: text ?? term, after }, signal);
    refreshNow();
  };
  const findRetries = async () => {
    if (!text && !after) s.retries = await get("retries", { message_id: term }, signal);
  };
  Promise.all([findLetters(), findRetries()])
    .catch((error) => {
      s.problem = signal.aborted ? "The search was cancelled." : errorText(error);
    })
    .finally(() => {
      s.done = true;
      refreshNow();
    });
  return s;
}

/** @param {{id: string}[]} [items] */
function idsOf(items) {
  return items?.map((item) => item.id).join(",");
}

/** Reads the matches again, and separates the scheduled messages from the retries. @param {Retry[]} found */
async function readAgain(found) {
  const params = found.map((m) => ["id", m.id]);
  const scheduled = found.length ? (await get("scheduled", params)).items : [];
  const ids = idsOf(found.filter((m) => !m.name && !scheduled.some((s) => s.id === m.id)));
  return { scheduled, retries: ids ? (await get("retries", { ids })).items : [] };
}

/** @type {View} */
export async function searchView(status, params) {
  const term = params.text ?? parseQuery(params.q ?? "").term;
  if (!term) return empty("Nothing to search for", searchHint(status));
  current ??= start(status, params);
  const { controller, byID, done, problem, ...found } = current;
  // Reading the matches again by ID is cheap, and shows what has become of them.
  const letterIDs = idsOf(found.letters?.items);
  const letters = letterIDs ? (await get("dead-letters", { ids: letterIDs })).items.reverse() : [];
  const { retries, scheduled } = await readAgain(found.retries?.items ?? []);

  const cancel = h("button", { type: "button" }, "Cancel search");
  cancel.onclick = () => controller.abort();
  const pages = found.letters && pager(found.letters, "search", params);
  const gone = letterIDs ? "The matches are no longer stored" : "No dead letters found";
  const none = found.letters ? empty(gone, "Searches are case-sensitive.") : !done && empty("Searching…", "");
  return [
    heading(
      "Search",
      [byID ? "Messages with the ID " : "Errors, headers and payloads that contain ", h("code", {}, term)],
      done ? byID && !status.redacted && link("Search for this text instead", "search", { text: term }) : cancel,
    ),
    h(
      "div",
      {},
      problem && h("p.notice.warn", {}, problem),
      retries.length > 0 && card("Waiting retries", "", retriesTable(retries)),
      scheduled.length > 0 && card("Scheduled messages", "", scheduledTable(scheduled)),
    ),
    letters.length
      ? lettersCard("Dead letters, newest first", pages, letters)
      : none && card("Dead letters", pages, none),
  ];
}
