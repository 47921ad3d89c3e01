// SPDX-License-Identifier: Apache-2.0

/** @import { Child, View } from "./types.js" */
import { ApiError, get, getToken, setToken } from "./api.js";
import { groupsView, groupView, letterView } from "./deadletters.js";
import { byId, h, render } from "./dom.js";
import { errorText, number } from "./format.js";
import { pluginsView } from "./plugins.js";
import { record } from "./rates.js";
import { retriesView } from "./retries.js";
import { subscriptionsView, subscriptionView } from "./subscriptions.js";
import { badge, empty, link } from "./widgets.js";

const refreshMs = 1000;
const themeKey = "longshore-theme";
const sections = {
  subscriptions: "Subscriptions",
  plugins: "Plugins",
  retries: "Retries",
  "dead-letters": "Dead letters",
};
const views = new Map([
  ["subscriptions", subscriptionsView],
  ["subscriptions/show", subscriptionView],
  ["plugins", pluginsView],
  ["retries", retriesView],
  ["dead-letters", groupsView],
  ["dead-letters/group", groupView],
  ["dead-letters/show", letterView],
]);

/**
 * @typedef {object} Screen
 * @property {string} state
 * @property {string[]} problems
 * @property {Child} [content] if missing, the previous content stays
 * @property {Record<string, number>} [counts] by section
 */

/** @type {View} */
async function unknownView() {
  return empty("No such page", link("Show subscriptions", "subscriptions"));
}

/** @param {View} view @param {Record<string, string>} params @returns {Promise<Screen>} */
async function load(view, params) {
  const status = await get("status");
  record(status);
  // A failing journal must not hide the status that explains it.
  const [content, dead] = await Promise.all([
    view(status, params).catch((error) => empty("This page could not be loaded", errorText(error))),
    status.journal ? get("dead-letters/groups", { limit: "1" }).catch(() => undefined) : undefined,
  ]);
  const counts = { retries: status.waiting + (status.parked ?? 0), "dead-letters": dead?.total ?? 0 };
  return { state: status.ready ? "ready" : "not ready", problems: status.reasons, content, counts };
}

/** @param {unknown} error @returns {Screen} */
function failure(error) {
  if (error instanceof ApiError && error.status === 401) {
    const problems = getToken() ? ["The token was not accepted. A generated token changes at every restart."] : [];
    return { state: "signed out", problems, content: signInForm() };
  }
  return { state: "offline", problems: [errorText(error)] };
}

function signInForm() {
  const input = /** @type {HTMLInputElement} */ (h("input", { type: "password", required: "", autofocus: "" }));
  const form = h(
    "form.card.sign-in",
    {},
    h("h1", {}, "Sign in"),
    h("p.muted", {}, "Open the link that the service printed at startup, or enter its admin token."),
    h("label.field", {}, "Token", input),
    h("button.primary", {}, "Sign in"),
  );
  form.onsubmit = (event) => {
    event.preventDefault();
    setToken(input.value);
    refresh();
  };
  return form;
}

/** @param {string} route @param {Screen} screen */
function show(route, { state, problems, content, counts = {} }) {
  const tabs = Object.entries(sections).map(([section, title]) => {
    const tab = link([title, counts[section] > 0 && h("span.chip", {}, number(counts[section]))], section);
    if (route.startsWith(section)) {
      tab.ariaCurrent = "page";
      document.title = `${title} · longshore`;
    }
    return tab;
  });
  const notices = problems.map((text) => h(`p.notice.${state === "ready" ? "warn" : "bad"}`, {}, text));
  render(byId("nav"), tabs);
  render(byId("state"), badge(state));
  render(byId("problems"), notices);
  if (content) render(byId("view"), content);
}

let latestRefresh = 0;

async function refresh() {
  const current = ++latestRefresh;
  const [path, query] = location.hash.slice("#/".length).split("?");
  const route = path || "subscriptions";
  const params = Object.fromEntries(new URLSearchParams(query));
  const screen = await load(views.get(route) ?? unknownView, params).catch(failure);
  if (current !== latestRefresh) return;
  setTimeout(() => current === latestRefresh && refresh(), refreshMs);
  show(route, screen);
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

addEventListener("refresh", refresh);
addEventListener("hashchange", () => {
  takeToken();
  byId("view").replaceChildren();
  byId("view").focus();
  refresh();
});
setUpTheme();
takeToken();
refresh();
