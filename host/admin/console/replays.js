// SPDX-License-Identifier: Apache-2.0

/** @import { Group, Replay, Status } from "./types.js" */
/** @import { Source } from "./rates.js" */
import { ask, button } from "./actions.js";
import { download, get, post } from "./api.js";
import { h } from "./dom.js";
import { number, plural } from "./format.js";
import { subscriptionsOf } from "./rates.js";
import { badge, card, source, table, time } from "./widgets.js";

/** @typedef {{ids: string[]} | {group: string, until: string} | {all: true} & Partial<Source>} Selection */
/** @typedef {{selection: Selection, count: number, sources: (Source & {error: string})[]}} Choice */

const recentReplays = 5;

/** @param {() => Choice} choose is called at the click, when the selection is final */
export function letterButtons(choose, canExport = true) {
  return [
    button("Replay", () => replay(choose())),
    canExport && exportButton("Export", () => choose().selection),
    button("Delete", () => remove(choose()), "bad"),
  ];
}

/** @param {string} label @param {() => Selection} choose */
export function exportButton(label, choose) {
  const save = async () => {
    await download("dead-letters/export", choose(), "dead-letters.jsonl");
    return "Exported. The file's headers are not redacted.";
  };
  return button(label, save, "reveals");
}

/** @param {Choice} choice */
function subject({ selection, sources }) {
  const ids = "ids" in selection && h("p", {}, selection.ids.length > 1 ? "IDs: " : "ID: ", selection.ids.join(", "));
  const distinct = new Map(sources.map((s) => [JSON.stringify([s.endpoint, s.subscription, s.error]), s]));
  const lines = [...distinct.values()].map((s) => [h("p", {}, source(s)), h("code", {}, s.error)]);
  return [ids, h("div.subject", {}, lines)];
}

/** Offers the running subscriptions as the target of a replay. @param {Source[]} sources */
export async function targetField(sources) {
  const status = await get("status");
  const running = subscriptionsOf(status);
  const isGone = sources.some((s) => !subscriptionsOf(status, s).length);
  const own = isGone ? "Choose one: the subscription that failed is not running" : "The subscription that failed";
  const choices = running.map((s, i) => h("option", { value: i }, `${s.subscription} on ${s.endpoint}`));
  const select = h("select", isGone ? { required: "" } : {}, h("option", { value: "" }, own), choices);
  const options = () => {
    const to = running[/** @type {HTMLSelectElement} */ (select).selectedIndex - 1];
    return { to_endpoint: to?.endpoint, to_subscription: to?.subscription };
  };
  return { element: h("label.field", {}, "Replay to", select), options };
}

/** @param {Choice} choice */
async function replay(choice) {
  const { selection, count, sources } = choice;
  const target = await targetField(sources);
  const rate = h("input", { name: "rate", type: "number", min: 0.01, step: "any", placeholder: "No limit" });
  const content = [
    subject(choice),
    h("p", {}, "Messages leave the store only if they succeed."),
    target.element,
    count > 1 && [
      h("label.field", {}, "Messages per second", rate),
      h("label", {}, h("input", { name: "stop", type: "checkbox", checked: "" }), " Stop if several fail in a row"),
    ],
  ];
  return ask(`Replay ${plural(count, "dead letter")}?`, content, h("button.primary", {}, "Replay"), async (form) => {
    const pace = { rate: Number(form.get("rate")), keep_going: !form.has("stop") };
    await post("replays", { ...selection, ...pace, ...target.options() });
    return "Replay requested.";
  });
}

/** @param {Choice} choice */
function remove(choice) {
  const content = [subject(choice), h("p", {}, "This cannot be undone. To keep a copy, export first.")];
  return ask(`Delete ${plural(choice.count, "dead letter")}?`, content, h("button.danger", {}, "Delete"), async () => {
    const { deleted } = await post("dead-letters/delete", choice.selection);
    return `Deleted ${plural(Number(deleted), "dead letter")}.`;
  });
}

/**
 * Shows running and recent replays, if there are any.
 * @param {Status} status
 * @param {Group} [group] limits them to its subscription
 */
export async function replaysCard(status, group) {
  const replays = (await get("replays")).items
    .filter((r) => !group || (r.endpoint === group.endpoint && r.subscription === group.subscription))
    .filter((r, i) => r.state === "running" || i < recentReplays);
  const list = table(replays, [
    ["Subscription", (r) => [source(r), target(r)]],
    ["State", (r) => badge(obstacle(status, r) ? "waiting" : outcome(r))],
    ["Progress", (r) => [progress(r), h("p.warn", {}, obstacle(status, r))], "wide"],
    ["Requested", (r) => time(r.requested)],
    ["Actions", (r) => r.state === "running" && button("Cancel", () => cancel(r)), "change"],
  ]);
  return h("div", {}, replays.length > 0 && card("Replays", "", list));
}

/** The state "done" only means that every message was tried. @param {Replay} r */
function outcome({ state, succeeded, failed }) {
  if (state !== "done" || !failed) return state;
  return succeeded ? "partly failed" : "failed";
}

/** Says why a running replay cannot advance, if its subscription is the reason. @param {Status} status @param {Replay} r */
function obstacle(status, r) {
  if (r.state !== "running") return undefined;
  const to = { endpoint: r.to_endpoint ?? r.endpoint, subscription: r.to_subscription ?? r.subscription };
  const [s] = subscriptionsOf(status, to);
  const name = `Subscription ${to.subscription}`;
  if (s?.paused) return `${name} is paused. The replay continues when you resume it.`;
  if (s?.state === "tripped") return `${name} has an open circuit breaker. The replay continues when it closes.`;
  // Another replica may run a subscription that this one lacks.
  if (!s && (status.replicas?.length ?? 0) <= 1) return `${name} is not running. Cancel, and replay to another one.`;
  return undefined;
}

/** @param {Replay} r */
function target({ to_endpoint, to_subscription, endpoint, subscription }) {
  const text = `to ${to_subscription ?? subscription} on ${to_endpoint ?? endpoint}`;
  return (to_endpoint || to_subscription) && h("p.muted", {}, text);
}

/** @param {Replay} r */
function progress(r) {
  return [
    h(r.failed ? "progress.warn" : "progress.good", {
      max: r.total,
      value: r.succeeded + r.failed,
      "aria-label": "Messages tried",
    }),
    h("p.muted", {}, `${number(r.succeeded)} of ${number(r.total)} succeeded, ${number(r.failed)} failed`),
    r.due && h("p.warn", {}, `${number(r.waiting ?? 0)} waiting for a retry, due `, time(r.due), `: ${r.error}`),
    r.reason && h("p.warn", {}, r.reason),
  ];
}

/** @param {Replay} replay */
async function cancel({ id }) {
  await post(`replays/${id}/cancel`);
  return "Replay cancelled. Its remaining dead letters stay in the store.";
}
