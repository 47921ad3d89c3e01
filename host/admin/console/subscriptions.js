// SPDX-License-Identifier: Apache-2.0

/** @import { Profile, Status, Subscription, View } from "./types.js" */
/** @import { Source } from "./rates.js" */
import { ask, button } from "./actions.js";
import { get, post } from "./api.js";
import { h } from "./dom.js";
import { number, stored } from "./format.js";
import { chart, count, legend, sparkline, subscriptionsOf, total } from "./rates.js";
import { replicasCard } from "./replicas.js";
import { localCard } from "./retries.js";
import { badge, card, empty, facts, heading, link, source, table, time } from "./widgets.js";

const replicaNote = "The counters are this replica's. Pause and Resume apply to all replicas.";
const pauseWarning =
  "During a pause, this source drops new messages once its queue is full. Those cannot be recovered.";

/** @type {[string, (s: Subscription) => string, "right"]} */
const backlogColumn = ["Backlog", (s) => backlog(s) ?? "unknown", "right"];

/** Retries that the broker counts are shown as retries instead. @param {Subscription} s */
function backlog(s) {
  return s.backlog === undefined ? undefined : number(s.backlog - (s.queued_retries ?? 0));
}

/** @type {View} */
export async function subscriptionsView(status) {
  const rows = subscriptionsOf(status);
  /** @type {[string, (s: Subscription) => string, "right"]} */
  const storedColumn = ["Stored", (s) => stored(status, s.dead_letters), "right"];
  const list = table(rows, [
    [
      "Subscription",
      (s) => link(source(s), "subscriptions/show", { endpoint: s.endpoint, subscription: s.name }),
      "wide",
    ],
    ["State", state],
    ["Rate", sparkline],
    ["Acked", (s) => number(s.counters.acked), "right"],
    ["Retried", (s) => number(count(s.counters, "retried")), "right"],
    ["Dead", (s) => number(s.counters.dead_lettered), "right"],
    ...(status.journal ? [storedColumn] : []),
    ["In flight", (s) => number(s.counters.in_work), "right"],
    ...(rows.some((s) => s.backlog !== undefined) ? [backlogColumn] : []),
    ["Actions", (s) => pauseButton(status, s), "change"],
  ]);
  return [
    heading("Subscriptions", status.replicas ? replicaNote : "Deliveries since the service started."),
    traffic(status),
    h("section.card", {}, rows.length ? list : empty("No subscriptions", "This service is not reading any messages.")),
    replicasCard(status),
  ];
}

/** @type {View} */
export async function subscriptionView(status, { endpoint, subscription }) {
  const [s] = subscriptionsOf(status, { endpoint, subscription });
  if (!s) return empty("No such subscription", link("Show all subscriptions", "subscriptions"));
  const described = (await get("endpoints")).find((e) => e.name === endpoint);
  const queue =
    described?.capabilities.queue_search &&
    link("Show the queue", "queue", { endpoint, topic: subscription, own: "true" });
  const explained = described?.explain.find((t) => t.subscription === subscription);
  const deadLetters = status.journal && link("Show dead letters", "dead-letters", { endpoint, subscription });
  const subtitle = [`Subscription on ${endpoint} `, state(s), status.replicas && ` ${replicaNote}`];
  return [
    heading(subscription, subtitle, [queue, deadLetters, pauseButton(status, s)]),
    traffic(status, s),
    localCard(status, [s], status.journal && link("Show retries", "retries", { endpoint, subscription })),
    explained?.findings?.map((f) => h("p.notice.warn", {}, [f.option, f.message, f.fix].filter(Boolean).join(": "))),
    explained?.profiles.map((profile) => explain(profile, explained)),
  ];
}

/** A subscription with a problem does not look healthy, although it is open. @param {Subscription} s */
function state({ state, problem }) {
  if (!problem || !["open", "caught up"].includes(state)) return badge(state);
  return badge(problem === "handlers_failing" ? "failing" : "blocked");
}

/** @param {Status} status @param {Source & Subscription} [only] */
function traffic(status, only) {
  const duplicates = subscriptionsOf(status, only).reduce((sum, s) => sum + (s.duplicates ?? 0), 0);
  const waited = total(status, "waited", only);
  const spooled = subscriptionsOf(status, only).reduce((sum, s) => sum + (s.spooled ?? 0), 0);
  const totals = {
    Received: number(total(status, "received", only)),
    Acked: number(total(status, "acked", only)),
    Duplicates: duplicates > 0 && number(duplicates),
    Retried: number(total(status, "retried", only)),
    Waited: waited > 0 && number(waited),
    "Dead-lettered": number(total(status, "dead_lettered", only)),
    "Stored dead letters": status.journal && stored(status, (only ?? status).dead_letters),
    Dropped: number(total(status, "dropped", only)),
    "In flight": number(total(status, "in_work", only)),
    Backlog: only && backlog(only),
    "Waiting for the handler": spooled > 0 && number(spooled),
    "Oldest handler started": only?.oldest_handler && time(only.oldest_handler),
  };
  return [facts(totals, "tiles"), card("Messages per second", legend(only), chart(only))];
}

/** @param {Status} status @param {Source & Subscription} s */
function pauseButton({ replicas }, { endpoint, subscription, paused, drops_overflow, spools }) {
  const toggle = async () => {
    await post(`subscriptions/${paused ? "resume" : "pause"}`, { endpoint, subscription });
    if (replicas) return `${paused ? "Resumed" : "Paused"} ${subscription} on all replicas.`;
    return paused ? `Resumed ${subscription}.` : `Paused ${subscription}. A restart of the service ends the pause.`;
  };
  if (paused || !drops_overflow || spools) return button(paused ? "Resume" : "Pause", toggle);
  return button("Pause", () =>
    ask(`Pause ${subscription}?`, h("p", {}, pauseWarning), h("button.danger", {}, "Pause anyway"), toggle),
  );
}

/** @param {Profile} profile @param {{window?: string, memory?: string}} limits */
function explain({ name, overview: o }, { window, memory }) {
  return card(
    "How messages are settled",
    name && h("span.chip", {}, name),
    facts({
      Transport: o.capabilities,
      Retries: o.retries,
      Window: window,
      Memory: memory,
      "On a crash": o.crash,
      Journal: o.journal,
    }),
    table(o.results, [
      ["Handler result", (r) => r.result],
      ["What happens", (r) => r.steps?.join(" → ") ?? "done; there is no ack to send", "wide"],
    ]),
  );
}
