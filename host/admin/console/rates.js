// SPDX-License-Identifier: Apache-2.0

/** @import { Counters, Status } from "./types.js" */
import { h } from "./dom.js";
import { number } from "./format.js";

/** @typedef {{endpoint: string, subscription: string}} Source */
/** @typedef {[seconds: number, rate: number]} Point seconds are relative to the latest sample */

const spanSeconds = 60;
/** A refresh after a click comes early, and such a short interval would make the rate jump. */
const minIntervalSeconds = 0.9;
const series = /** @type {const} */ ([
  { counter: "acked", label: "Acked", tone: "good" },
  { counter: "retried", label: "Retried", tone: "warn" },
  { counter: "dead_lettered", label: "Dead-lettered", tone: "bad" },
]);

/** The service keeps only counters. Rates come from these samples. @type {{at: number, status: Status}[]} */
const samples = [];

/** @param {Status} status */
export function record(status) {
  const at = performance.now() / 1000;
  const last = samples.at(-1);
  if (last && at - last.at < minIntervalSeconds) return;
  samples.push({ at, status });
  // Two samples beyond the span let the line reach the left edge.
  while (samples.length > 2 && samples[2].at < at - spanSeconds) samples.shift();
}

/** Lists all subscriptions, or only one. @param {Status} status @param {Source} [only] */
export function subscriptionsOf(status, only) {
  return status.endpoints.flatMap((e) =>
    e.subscriptions
      .filter((s) => !only || (e.name === only.endpoint && s.name === only.subscription))
      .map((s) => ({ ...s, endpoint: e.name, subscription: s.name })),
  );
}

/** @param {Status} status @param {keyof Counters} counter @param {Source} [only] */
export function total(status, counter, only) {
  return subscriptionsOf(status, only).reduce((sum, s) => sum + s.counters[counter], 0);
}

/** @param {keyof Counters} counter @param {Source} [only] @returns {Point[]} */
function rates(counter, only) {
  const counts = samples.map((s) => total(s.status, counter, only));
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
  const viewBox = `${-spanSeconds} -100 ${spanSeconds} 100`;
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
  const x = [`${spanSeconds}s ago`, `${spanSeconds / 2}s ago`, "now"].map((text) => h("span", {}, text));
  return h("div.chart", {}, h("div.y-axis", {}, y), svg, h("div.x-axis", {}, x));
}
