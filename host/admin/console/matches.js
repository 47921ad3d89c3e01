// SPDX-License-Identifier: Apache-2.0

/** @import { Found, Match } from "./types.js" */
import { h } from "./dom.js";
import { plural } from "./format.js";
import { checkbox } from "./selection.js";
import { facts, link, table, time } from "./widgets.js";

const detailRoutes = {
  outbox: "retries/outbox/show",
  scheduled: "scheduled/show",
  queued: "queue/show",
  retry: "retries/show",
  dead_letter: "dead-letters/show",
};

/** Lists waiting messages of any kind. @param {Match[]} matches */
export function matchesTable(matches) {
  // A retry and a dead letter can have the same ID.
  const rows = matches.map((m, i) => ({ id: `${i}/${m.kind}/${m.id}`, m }));
  return table(rows, [
    ["ID", ({ m }) => [m.kind === "dead_letter" && checkbox([m], `Select #${m.id}`), matchLink(m)], "label"],
    ["Waits in", ({ m }) => [m.where, h("p.muted", {}, `because ${m.why}`)], "name"],
    ["Since", ({ m }) => (m.since ? time(m.since) : h("span.muted", {}, "not recorded"))],
    ["Next", ({ m }) => [m.next, m.due && [", due ", time(m.due)]], "name"],
    ["Payload", ({ m }) => [h("code", {}, m.preview), m.error && h("p.bad", {}, m.error)], "name"],
  ]);
}

/** @param {Match} match */
export function matchLink({ id, kind }) {
  const short = kind === "queued" ? id.slice(id.lastIndexOf(":") + 1) : id;
  return link(/^\d/.test(short) ? `#${short}` : short.replace(/^name:/, ""), detailRoutes[kind], { id });
}

/** Says where a search has looked, and where it has not. @param {Found} found */
export function placesList({ places, opaque }) {
  /** @param {string[]} statuses */
  const list = (...statuses) => {
    const all = places.filter((p) => statuses.includes(p.status));
    const text = all.map((p) => [p.name, p.error ?? p.note].filter(Boolean).join(": ")).join("; ");
    return text && h(all.some((p) => p.status === "unreachable") ? "span.bad" : "span", {}, text);
  };
  return facts({
    "Looked in": list("searched"),
    "Not finished with": list("pending"),
    "Left out": list("skipped"),
    "Could not look in": list("unreachable", "unsupported"),
    "Could not read": !!opaque && `all of ${plural(opaque, "message")}, with binary or damaged data`,
  });
}
