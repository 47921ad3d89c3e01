// SPDX-License-Identifier: Apache-2.0

/** @import { Child, Notice, Problem, Status } from "./types.js" */
import { h } from "./dom.js";
import { number, plural } from "./format.js";
import { badge, codeBlock, link, time } from "./widgets.js";

/** The list of the first page. The service decides what it says, including the all-clear. @param {Status} status */
export function problemsSection(status) {
  return [problemList(status, status.problems ?? []), status.notices?.map(notice)];
}

/** @param {Notice} notice */
function notice({ level, text, messages }) {
  const selector = { good: "p.notice.good", warning: "p.notice.warn", unknown: "p.notice" }[level];
  const isListed = level === "warning" && messages === "retries";
  return h(selector, {}, text, isListed && [" ", link("Show the retries", "retries")]);
}

/**
 * Names the places that a list of messages leaves out.
 * @param {Status} status
 * @param {Notice["messages"]} messages
 * @param {Child} [advice]
 */
export function unlisted({ notices = [] }, messages, advice) {
  return notices
    .filter((n) => n.level === "unknown" && n.messages === messages)
    .map((n) => h("p.notice", {}, n.text, advice));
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
