// SPDX-License-Identifier: Apache-2.0

/** @import { Counters, Sample, Status } from "./types.js" */
import { get } from "./api.js";
import { h } from "./dom.js";
import { number } from "./format.js";

/** @typedef {{endpoint: string, subscription: string}} Source */
/** @typedef {[seconds: number, rate: number]} Point seconds are relative to the latest sample */

/** A chart covers the shortest of these spans that holds its samples. */
const spanMinutes = [1, 2, 4, 10, 20, 30, 60];
const maxPoints = 180;
/** A short interval, as after a click, would make the rate jump. */
const minIntervalSeconds = 0.9;
const series = /** @type {const} */ ([
  { counter: "acked", label: "Acked", tone: "good" },
  { counter: "retried", label: "Retried", tone: "warn" },
  { counter: "dead_lettered", label: "Dead-lettered", tone: "bad" },
]);

/** Rates come from these samples of the counters. @type {{at: number, subscriptions: Sample["subscriptions"]}[]} */
let samples = [];

/** Starts with the service's samples of the last hour, and adds one at each refresh. @param {Status} status */
export async function record(status) {
  const at = Date.now() / 1000;
  const last = samples.at(-1);
  // A sleeping tab misses samples, and the clock can be set back.
  if (!last || Math.abs(at - last.at) > 30) {
    const { items } = await get("counters");
    const now = Date.parse(items[items.length - 1].time);
    samples = items.map((s) => ({ ...s, at: (Date.now() + Date.parse(s.time) - now) / 1000 }));
    const [previous, latest] = samples.slice(-2);
    if (latest && latest.at - previous.at < minIntervalSeconds) samples.pop();
  } else if (at - last.at >= minIntervalSeconds) {
    samples.push({ at, subscriptions: subscriptionsOf(status).map((s) => ({ ...s.counters, ...s })) });
    const step = spanSeconds() / maxPoints;
    const isFirstOfStep = (/** @type {number} */ i) =>
      i === 0 || Math.floor(samples[i].at / step) > Math.floor(samples[i - 1].at / step);
    // One sample beyond the hour lets the line reach the left edge.
    samples = samples.filter((_, i) => i >= samples.length - 2 || (samples[i + 1].at > at - 3600 && isFirstOfStep(i)));
  }
}

function spanSeconds() {
  const known = (samples.at(-1)?.at ?? 0) - (samples[0]?.at ?? 0);
  return 60 * (spanMinutes.find((minutes) => 60 * minutes >= known) ?? 60);
}

/** @param {Source} s @param {Source} [only] */
function matches(s, only) {
  return !only || (s.endpoint === only.endpoint && s.subscription === only.subscription);
}

/** Lists all subscriptions, or only one. @param {Status} status @param {Source} [only] */
export function subscriptionsOf(status, only) {
  return status.endpoints
    .flatMap((e) => e.subscriptions.map((s) => ({ ...s, endpoint: e.name, subscription: s.name })))
    .filter((s) => matches(s, only));
}

/**
 * Reads a counter. Retries leave out the messages that only waited, because those have not failed.
 * @param {Partial<Counters>} counters
 * @param {keyof Counters} counter
 */
export function count(counters, counter) {
  return (counters[counter] ?? 0) - (counter === "retried" ? (counters.waited ?? 0) : 0);
}

/** @param {Status} status @param {keyof Counters} counter @param {Source} [only] */
export function total(status, counter, only) {
  return subscriptionsOf(status, only).reduce((sum, s) => sum + count(s.counters, counter), 0);
}

/** @param {(typeof series)[number]["counter"]} counter @param {Source} [only] @returns {Point[]} */
function rates(counter, only) {
  const counts = samples.map((s) =>
    s.subscriptions.reduce((sum, c) => sum + (matches(c, only) ? count(c, counter) : 0), 0),
  );
  return samples.slice(1).map(({ at }, i) => {
    const increase = Math.max(0, counts[i + 1] - counts[i]); // a restart resets counters
    return [at - samples[samples.length - 1].at, increase / (at - samples[i].at)];
  });
}

/** @param {Point[]} points */
function latest(points) {
  return points.length ? `${number(points[points.length - 1][1])}/s` : "–";
}

/** @param {Source} [only] */
function plot(only) {
  const lines = series.map((s) => ({ ...s, points: rates(s.counter, only) }));
  const peak = 1.05 * Math.max(1, ...lines.flatMap((line) => line.points.map(([, rate]) => rate)));
  const step = 10 ** Math.floor(Math.log10(peak / 2));
  const top = Math.ceil(peak / 2 / step) * step * 2;
  const paths = lines.map(({ points, tone }) => {
    const d = `M${points.map(([x, rate]) => `${x},${(-98 * rate) / top - 1}`).join("L")}`;
    const active = points.some(([, rate]) => rate > 0);
    return active && [h(`path.area.${tone}`, { d: `${d}V0H${points[0][0]}Z` }), h(`path.line.${tone}`, { d })];
  });
  const label = lines.map((line) => `${line.label} ${latest(line.points)}`).join(", ");
  const viewBox = `${-spanSeconds()} -100 ${spanSeconds()} 100`;
  return { top, svg: h("svg", { viewBox, preserveAspectRatio: "none", role: "img", "aria-label": label }, paths) };
}

/** @param {Source} only */
export function sparkline(only) {
  return h("div.sparkline", {}, plot(only).svg, h("span", {}, latest(rates("acked", only))));
}

/** @param {Source} [only] */
export function legend(only) {
  return series.map(({ counter, label, tone }) =>
    h("span.legend", {}, h(`span.dot.${tone}`), label, h("strong", {}, latest(rates(counter, only)))),
  );
}

/** @param {Source} [only] */
export function chart(only) {
  const { top, svg } = plot(only);
  const y = [top, top / 2, 0].map((rate) => h("span", {}, number(rate)));
  const ago = (/** @type {number} */ seconds) => (seconds < 60 ? `${seconds}s ago` : `${seconds / 60}m ago`);
  const x = [ago(spanSeconds()), ago(spanSeconds() / 2), "now"].map((text) => h("span", {}, text));
  return h("div.chart", {}, h("div.y-axis", {}, y), svg, h("div.x-axis", {}, x));
}
