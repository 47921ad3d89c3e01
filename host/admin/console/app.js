// SPDX-License-Identifier: Apache-2.0

/** @import { Status, View } from "./types.js" */
import { dismissDialog } from "./actions.js";
import { ApiError, abortReads, get, getToken, setToken } from "./api.js";
import { groupsView, groupView, letterView } from "./deadletters.js";
import { byId, h, render } from "./dom.js";
import { errorText, number } from "./format.js";
import { outboxMessageView, outboxView } from "./outbox.js";
import { pluginsView } from "./plugins.js";
import { healthBadges, problemsPointer, problemsSection } from "./problems.js";
import { queuedCount, queuedMessageView, queueView } from "./queue.js";
import { record } from "./rates.js";
import { retriesView, retryView } from "./retries.js";
import { scheduledMessageView, scheduledView } from "./scheduled.js";
import { endSearch, searchHint, searchView } from "./search.js";
import { selected } from "./selection.js";
import { subscriptionsView, subscriptionView } from "./subscriptions.js";
import { badge, empty, link } from "./widgets.js";

const refreshMs = 1000;
/** A status that is older than this is marked, although its successor may still arrive. */
const staleMs = 4000;
const firstPage = "subscriptions";
const themeKey = "longshore-theme";
const queryBox = /** @type {HTMLInputElement} */ (byId("query"));
const sections = {
  subscriptions: "Subscriptions",
  plugins: "Plugins",
  retries: "Retries",
  scheduled: "Scheduled",
  "dead-letters": "Dead letters",
};
const views = new Map([
  ["subscriptions", subscriptionsView],
  ["subscriptions/show", subscriptionView],
  ["plugins", pluginsView],
  ["retries", retriesView],
  ["retries/show", retryView],
  ["retries/outbox", outboxView],
  ["retries/outbox/show", outboxMessageView],
  ["scheduled", scheduledView],
  ["scheduled/show", scheduledMessageView],
  ["queue", queueView],
  ["queue/show", queuedMessageView],
  ["search", searchView],
  ["dead-letters", groupsView],
  ["dead-letters/group", groupView],
  ["dead-letters/show", letterView],
]);

/** @type {View} */
async function unknownView() {
  return empty("No such page", link("Show subscriptions", "subscriptions"));
}

function signInForm() {
  const input = /** @type {HTMLInputElement} */ (h("input", { type: "password", required: "", autofocus: "" }));
  const form = h(
    "form.card.sign-in",
    {},
    h("h1", {}, "Sign in"),
    h("p.muted", {}, "Open the link that the service printed at startup, or enter that link or the admin token."),
    h("label.field", {}, "Token", input),
    h("button.primary", {}, "Sign in"),
  );
  form.onsubmit = (event) => {
    event.preventDefault();
    setToken(input.value.replace(/^.*#token=/, ""));
    refresh();
  };
  return form;
}

/** @param {string} route @param {Status} [status] */
function showTabs(route, status) {
  /** @type {Record<string, number | undefined>} */
  const counts = {
    retries: status && status.waiting + (status.parked ?? 0) + queuedCount(status, "queued_retries"),
    scheduled: status && (status.scheduled ?? 0) + queuedCount(status, "queued_delayed"),
    "dead-letters": status?.dead_letters,
  };
  const tabs = Object.entries(sections).map(([section, title]) => {
    const count = counts[section] ?? 0;
    const chip =
      status?.counts_stale && section in counts
        ? h("span.chip", { role: "img", "aria-label": "unknown" }, "?")
        : count > 0 && h("span.chip", {}, number(count));
    const tab = link([title, chip], section);
    if (route.startsWith(section)) tab.ariaCurrent = "page";
    return tab;
  });
  render(byId("nav"), tabs);
}

/** @type {ReturnType<typeof setTimeout> | undefined} */
let staleTimer;

/** Ends the marking of the page as stale, and marks it again unless the next status arrives in time. */
function expectStatus() {
  clearTimeout(staleTimer);
  document.body.classList.remove("stale");
  staleTimer = setTimeout(() => {
    document.body.classList.add("stale");
    render(byId("state"), badge("stale"));
  }, staleMs);
}

/** Shows everything above the page's own content. @param {string} route @param {Status} status */
function showStatus(route, status) {
  const name = status.name ?? "longshore";
  const [, title = "Search"] =
    Object.entries({ ...sections, queue: "Queue" }).find(([section]) => route.startsWith(section)) ?? [];
  document.title = `${title} · ${name}`;
  document.body.classList.toggle("read-only", Boolean(status.read_only));
  document.body.classList.toggle("redacted", Boolean(status.redacted));
  render(byId("name"), name);
  render(byId("user"), status.user);
  expectStatus();
  showTabs(route, status);
  byId("search").hidden = false;
  queryBox.setAttribute("placeholder", searchHint(status));
  // Screen readers announce changes of the badges, but not of the list, whose figures keep changing.
  render(byId("state"), [status.read_only && badge("read-only"), healthBadges(status)]);
  render(byId("problems"), route === firstPage ? problemsSection(status) : problemsPointer(status));
}

/** Reports that the status could not be read. @param {string} route @param {unknown} error */
function showFailure(route, error) {
  const signedOut = error instanceof ApiError && error.status === 401;
  const rejected = getToken() && "The token was not accepted. A generated token changes at every restart.";
  const text = signedOut ? rejected : errorText(error);
  clearTimeout(staleTimer);
  document.body.classList.remove("stale");
  showTabs(route);
  render(byId("state"), badge(signedOut ? "signed out" : "offline"));
  render(byId("problems"), text && h("p.notice.bad", { role: "alert" }, text));
  if (!signedOut) return;
  byId("search").hidden = true;
  render(byId("user"), undefined);
  render(byId("view"), signInForm());
}

/** @param {string} route @param {() => boolean} isCurrent @returns {Promise<Status | undefined>} */
async function refreshStatus(route, isCurrent) {
  try {
    const status = await get("status");
    await record(status);
    if (!isCurrent()) return undefined;
    showStatus(route, status);
    return status;
  } catch (error) {
    if (isCurrent()) showFailure(route, error);
    return undefined;
  }
}

/** Reports whether a promise is still pending when the next refresh is due. @param {Promise<unknown>} promise */
function isSlow(promise) {
  return Promise.race([promise.then(() => false), new Promise((resolve) => setTimeout(resolve, refreshMs, true))]);
}

function currentPage() {
  const [path, query] = location.hash.slice("#/".length).split("?");
  return { route: path || firstPage, params: Object.fromEntries(new URLSearchParams(query)) };
}

let latestRefresh = 0;

async function refresh() {
  const current = ++latestRefresh;
  const isCurrent = () => current === latestRefresh;
  const { route, params } = currentPage();
  const status = await refreshStatus(route, isCurrent);
  if (status) {
    const view = views.get(route) ?? unknownView;
    const loading = view(status, params).catch((error) => empty("This page could not be loaded", errorText(error)));
    // A page that waits for the journal must not delay the status that explains why.
    while ((await isSlow(loading)) && isCurrent()) {
      byId("view").classList.add("slow");
      await refreshStatus(route, isCurrent);
    }
    const content = await loading;
    if (isCurrent()) render(byId("view"), content);
  }
  if (!isCurrent()) return;
  byId("view").classList.remove("slow");
  setTimeout(() => isCurrent() && refresh(), refreshMs);
}

/** Moves the token of a console link out of the address bar. */
function takeToken() {
  if (!location.hash.startsWith("#token=")) return;
  setToken(location.hash.slice("#token=".length));
  history.replaceState(null, "", location.pathname);
}

function setUpTheme() {
  const { style } = document.documentElement;
  style.colorScheme = localStorage.getItem(themeKey) ?? "";
  byId("theme").onclick = () => {
    const opposite = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
    style.colorScheme = style.colorScheme === opposite ? "" : opposite;
    localStorage.setItem(themeKey, style.colorScheme);
  };
}

function navigate() {
  takeToken();
  abortReads();
  dismissDialog();
  endSearch();
  const { route, params } = currentPage();
  if (route === "search") queryBox.value = params.q ?? "";
  selected.clear();
  byId("view").replaceChildren();
  refresh();
}

byId("search").onsubmit = (event) => {
  event.preventDefault();
  const q = queryBox.value;
  // Unlike a change of location.hash, this also repeats the same search.
  history.pushState(null, "", `#/search?${new URLSearchParams({ q })}`);
  navigate();
};
addEventListener("refresh", refresh);
addEventListener("hashchange", () => {
  navigate();
  byId("view").focus();
});
setUpTheme();
navigate();
