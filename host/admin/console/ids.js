// SPDX-License-Identifier: Apache-2.0

// Shows the IDs of stored messages exactly as the longshore command takes them. A shortened ID
// could name another message, and a shell would read "#9" as a comment.

import { toast } from "./actions.js";
import { h } from "./dom.js";
import { link } from "./widgets.js";

const shellSafe = /^[\w./:-]+$/;
const printable = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]*$/u;

/** Quotes an ID for a shell if it needs that, as the CLI's lists do. @param {string} id */
export function shellQuote(id) {
  if (shellSafe.test(id)) return id;
  if (printable.test(id)) return `'${id.replaceAll("'", "'\\''")}'`;
  const bytes = Array.from(new TextEncoder().encode(id), (byte) => {
    const char = String.fromCharCode(byte);
    return /[^ -~]|['\\!]/.test(char) ? `\\${byte.toString(8).padStart(3, "0")}` : char;
  });
  return `$'${bytes.join("")}'`;
}

/**
 * Reverses shellQuote, and the CLI's quoting for PowerShell. Only a schedule name can need quotes.
 * @param {string} text
 * @returns {string | undefined} undefined if text is not a quoted ID
 */
export function shellUnquote(text) {
  const [, opening, body] = text.match(/^(\$?'|")(name:.*)['"]$/) ?? [];
  switch (opening) {
    case "'":
      return body.replace(/'\\''|''/g, "'");
    case '"':
      return body.replace(/\$\(\[char\](\d+)\)/g, (_, code) => String.fromCharCode(Number(code)));
    case "$'": {
      const bytes = body.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)));
      return new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
    }
  }
  return undefined;
}

/**
 * Shows an ID with a button that copies it.
 * @param {string} id
 * @param {string} [route] the page that the ID links to
 */
export function copyableID(id, route) {
  const text = route ? link(shellQuote(id), route, { id }) : h("span", {}, shellQuote(id));
  const copy = h("button.copy", { type: "button", title: "Copy ID", "aria-label": "Copy ID" }, copyIcon());
  // A refresh keeps the elements that are already on the page, so text may not be among them.
  copy.onclick = ({ currentTarget }) => copyTextBefore(/** @type {Element} */ (currentTarget));
  return h("span.id", {}, text, copy);
}

function copyIcon() {
  return h("svg", { viewBox: "0 0 16 16", "aria-hidden": "true" }, h("path", { d: "M5.5 5.5h8v8h-8zM2.5 11V2.5H11" }));
}

/** Uses the selection, because navigator.clipboard is missing over plain HTTP. @param {Element} button */
function copyTextBefore(button) {
  getSelection()?.selectAllChildren(/** @type {Node} */ (button.previousSibling));
  if (document.execCommand("copy")) toast("Copied the ID.", "good");
  else toast("The browser refused to copy the ID. It is selected, so copy it with the keyboard.", "bad");
}
