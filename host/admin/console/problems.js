// SPDX-License-Identifier: Apache-2.0

/** @import { Child, Problem, Status, Subscription } from "./types.js" */
import { h } from "./dom.js";
import { number, plural } from "./format.js";
import { subscriptionsOf } from "./rates.js";
import { badge, codeBlock, link, time } from "./widgets.js";

/** The list of the first page. @param {Status} status */
export function problemsSection(status) {
  const waiting = waitingNotices(status);
  if (status.problems) return [problemList(status, status.problems), waiting];
  const notices = [...status.reasons.map((reason) => h("p.notice.warn", {}, reason)), ...waiting];
  return status.ready && !notices.length ? h("p.notice.good", {}, "No problems.") : notices;
}

/**
 * Says where failed messages wait. The service lists only recent and frequent failures as problems,
 * because problems raise alerts, and it forgets them at a restart.
 * @param {Status} status
 */
function waitingNotices(status) {
  if (status.counts_stale) return [];
  const all = subscriptionsOf(status);
  /** @param {(s: Subscription) => number} count @param {string} route @returns {Child[]} */
  const places = (count, route) =>
    all
      .filter((s) => count(s) > 0)
      .map((s) => {
        const { endpoint, subscription } = s;
        // A retry matches an endpoint by its destination, which may not be on its subscription's endpoint.
        const filters = route === "retries" ? { subscription } : { endpoint, subscription };
        return [link(`${number(count(s))} in ${subscription}`, route, filters), ` on ${endpoint}`];
      });
  const retries = places(waitingRetries, "retries");
  // Retry copies are counted only for the whole service.
  const copies = status.waiting - all.reduce((sum, s) => sum + (s.local_retries ?? 0) + (s.held ?? 0), 0);
  if (copies > 0) retries.push(link(`${number(copies)} to be published again`, "retries"));
  return [
    ...listNotice("p.notice.warn", "Failed or postponed messages wait for a retry: ", retries),
    ...listNotice(
      "p.notice",
      "Unacked messages wait at the broker for a retry, or run on another replica: ",
      places(unackedElsewhere, "subscriptions/show"),
    ),
  ];
}

/** @param {string} selector @param {string} text @param {Child[]} items */
function listNotice(selector, text, items) {
  const list = items.map((item, i) => [i > 0 && ", ", item]);
  return items.length ? [h(selector, {}, text, list, ".")] : [];
}

/** The messages that a move has stored have not failed. @param {Subscription} s */
function waitingRetries({ moving, local_retries = 0, queued_retries = 0, snoozed = 0 }) {
  return moving ? 0 : local_retries + queued_retries + snoozed;
}

/** The broker's count lags, so it says little while messages are in flight here. @param {Subscription} s */
function unackedElsewhere({ counters, backlog_unacked = 0, queued_retries = 0 }) {
  return counters.in_work > 0 ? 0 : backlog_unacked - queued_retries;
}

/** The line that other pages show instead of the list. @param {Status} status */
export function problemsPointer({ problems }) {
  if (!problems) return undefined;
  const [worst, ...others] = problems;
  const more = others.length ? `and ${number(others.length)} more` : "Details";
  const text = [h("strong", {}, worst.headline), h("u", {}, more)];
  return h(`a.notice.pointer.${tone(worst)}`, { href: "#/subscriptions" }, text);
}

/** The header's badges, which are green only if there is no problem. @param {Status} status */
export function healthBadges({ ready, problems }) {
  const count = problems && h(`span.badge.${tone(problems[0])}`, {}, plural(problems.length, "problem"));
  return ready ? (count ?? badge("ready")) : [count, badge("not ready")];
}

/** @param {Status} status @param {Problem[]} problems */
export function problemList(status, problems) {
  const cards = problems.map((p, i) => problemCard(status, p, i === 0));
  return cards.length > 0 && h("section", { "aria-label": "Problems" }, cards);
}

/** @param {Problem} problem */
function tone({ critical }) {
  return critical ? "bad" : "warn";
}

/** Returns one line that opens. @param {Status} status @param {Problem} p @param {boolean} isWorst */
function problemCard(status, p, isWorst) {
  const key = { "data-key": JSON.stringify([p.kind, p.endpoint, p.subscription, p.destination]) };
  return h(
    `details.card.problem.${tone(p)}`,
    isWorst ? { ...key, open: "", "data-opened": "" } : key,
    h("summary", {}, h("h2", {}, p.headline)),
    h("p.muted", {}, p.critical ? "Critical" : "Warning", " · started ", time(p.since)),
    h("p", {}, p.impact),
    h("p", {}, h("strong", {}, "What to do: "), p.advice),
    h("p", {}, messagesLink(status, p)),
    h("p.muted", {}, p.replicas && `On ${replicaNames(status, p.replicas)}`),
    p.error && foldedError(p.kind, p.error),
  );
}

/** The kinds whose error shows its start, because their headline cannot name the cause. */
const causeInError = new Set([
  "handler_down",
  "handlers_failing",
  "circuit_open",
  "discarded",
  "broker",
  "subscription",
]);

/** @param {string} kind @param {string} error */
function foldedError(kind, error) {
  const start = causeInError.has(kind) && h("code", { "aria-hidden": "true" }, error);
  return h("details", {}, h("summary", {}, "Latest error ", start), codeBlock(error));
}

/** @param {Status} status @param {string[]} names */
function replicaNames({ replicas }, names) {
  const self = replicas?.find((r) => r.self)?.name;
  return names.map((name) => (name === self ? `${name} (this replica)` : `replica ${name}`)).join(", ");
}

/** Links to the stored messages, or else to the place of the problem. @param {Status} status @param {Problem} problem */
function messagesLink({ journal }, { messages, endpoint, subscription, destination }) {
  // A retry matches an endpoint by its destination, which may not be on its subscription's endpoint.
  const retries = subscription ? { subscription } : { endpoint };
  switch (journal && messages) {
    case "retries":
      return link("Show the retries", "retries", retries);
    case "parked":
      return link("Show the parked messages", "retries", { ...retries, state: "parked" });
    case "outbox":
      return link("Show the outbox messages", "retries/outbox", { endpoint, destination });
    case "scheduled":
      return link("Show the scheduled messages", "scheduled", { endpoint });
    case "dead_letters":
      return link("Show the dead letters", "dead-letters", { endpoint, subscription });
  }
  if (subscription) return link("Show the subscription", "subscriptions/show", { endpoint, subscription });
  return endpoint && link("Show the plugins", "plugins");
}
