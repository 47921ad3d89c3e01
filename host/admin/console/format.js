// SPDX-License-Identifier: Apache-2.0

/** @import { Content, Excerpt, Status } from "./types.js" */

const numbers = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const relative = new Intl.RelativeTimeFormat("en", { style: "narrow" });
const secondsPer = /** @type {const} */ ([
  ["day", 86400],
  ["hour", 3600],
  ["minute", 60],
]);

/** @param {number} n */
export function number(n) {
  return numbers.format(n < 10 ? n : Math.round(n));
}

/** @param {number} n @param {string} noun */
export function plural(n, noun) {
  return `${number(n)} ${noun}${n === 1 ? "" : "s"}`;
}

/** Formats a count that comes from the journal. @param {Status} status */
export function stored({ counts_stale }, n = 0) {
  return counts_stale ? "unknown" : number(n);
}

/** @param {number} n 0 if unknown */
export function attempt(n) {
  return n ? number(n) : "unknown";
}

/** @param {string} time in RFC 3339 format */
export function fromNow(time) {
  const seconds = (Date.parse(time) - Date.now()) / 1000;
  const [unit, size] = secondsPer.find(([, size]) => Math.abs(seconds) >= size) ?? ["second", 1];
  return Math.abs(seconds) < 1 ? "now" : relative.format(Math.trunc(seconds / size), unit);
}

/** @param {unknown} error */
export function errorText(error) {
  return error instanceof Error ? error.message : String(error);
}

/** Formats a value for one table cell. @param {Excerpt} value */
export function inline({ encoding, data, size, truncated }) {
  if (encoding === "redacted") return "(redacted)";
  if (size === 0) return "(empty)";
  return `${encoding === "hex" ? "(hex) " : ""}${data}${truncated ? "…" : ""}`;
}

/** Formats a message's payload for one table cell. @param {Content} content */
export function preview({ payload, frame, null: isNull }) {
  if (isNull) return "(tombstone)";
  return frame ? `(schema ${frame.schema_id}) ${inline(frame.body)}` : inline(payload);
}

/** Formats hexadecimal digits as offsets, bytes and ASCII. @param {string} hex */
export function hexDump(hex) {
  const lines = (hex.match(/.{1,32}/g) ?? []).map((line, i) => {
    const bytes = [...(line.match(/../g) ?? [])];
    const ascii = String.fromCharCode(...bytes.map((b) => Number.parseInt(b, 16))).replace(/[^ -~]/g, ".");
    return `${(i * 16).toString(16).padStart(4, "0")}  ${bytes.join(" ").padEnd(47)}  ${ascii}`;
  });
  return lines.join("\n");
}

/**
 * Indents compact JSON. Text that would not survive parsing, such as a 64-bit ID, is left alone.
 * @param {string} text
 */
export function indentJSON(text) {
  try {
    const value = JSON.parse(text);
    const indented = JSON.stringify(value, null, 2);
    const deeplyNested = indented.length > 10 * text.length;
    return JSON.stringify(value) === text.trim() && !deeplyNested ? indented : text;
  } catch {
    return text;
  }
}
