// SPDX-License-Identifier: Apache-2.0

/** @import { Found, Match } from "./types.js" */
import { h } from "./dom.js";
import { plural } from "./format.js";
import { copyableID } from "./ids.js";
import { checkbox } from "./selection.js";
import { facts, table, time } from "./widgets.js";

const kinds = {
  outbox: { route: "retries/outbox/show", command: "retries" },
  scheduled: { route: "scheduled/show", command: "scheduled" },
  queued: { route: "queue/show", command: "retries" },
  retry: { route: "retries/show", command: "retries" },
  dead_letter: { route: "dead-letters/show", command: "dlq" },
};

/** Lists waiting messages of any kind. @param {Match[]} matches */
export function matchesTable(matches) {
  // A retry and a dead letter can have the same ID.
  const rows = matches.map((m, i) => ({ id: `${i}/${m.kind}/${m.id}`, m }));
  return table(rows, [
    ["ID", ({ m }) => idCell(m)],
    ["Waits in", ({ m }) => [m.where, h("p.muted", {}, `because ${m.why}`)], "name"],
    ["Since", ({ m }) => (m.since ? time(m.since) : h("span.muted", {}, "not recorded"))],
    ["Next", ({ m }) => [m.next, m.due && [", due ", time(m.due)]], "name"],
    ["Payload", ({ m }) => [h("code", {}, m.preview), m.error && h("p.bad", {}, m.error)], "name"],
  ]);
}

/** Names the command that takes the ID, because dead letters are numbered separately. @param {Match} m */
function idCell(m) {
  const { route, command } = kinds[m.kind];
  return [
    m.kind === "dead_letter" && checkbox([m], `Select ${m.id}`),
    copyableID(m.id, route),
    h("div.muted", {}, `for longshore ${command}`),
  ];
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
