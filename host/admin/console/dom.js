// SPDX-License-Identifier: Apache-2.0

/** @import { Child } from "./types.js" */

/** Control characters are invisible, and bidirectional ones can disguise the text around them. */
const hidden = /[^\P{Cc}\t\n\r]|\p{Bidi_Control}/gu;
const svgTags = new Set(["svg", "path"]);

/** @param {Child} child @returns {Node[]} */
function nodes(child) {
  if (Array.isArray(child)) return child.flatMap(nodes);
  if (!child) return [];
  if (child instanceof Node) return [child];
  return [new Text(child.replace(hidden, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`))];
}

/**
 * Creates an element.
 * @param {string} selector a tag name, optionally with classes: "p.muted"
 * @param {Record<string, string | number>} attributes
 * @param {Child[]} children
 */
export function h(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = svgTags.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  element.classList.add(...classes);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...nodes(children));
  return element;
}

/** @param {string} id of an element in index.html */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * Updates the children of parent in place, which preserves focus, selection and scrolling.
 * An element with a data-key is reused only for that key, so a focused button never changes its target.
 * @param {Element} parent
 * @param {Child} content
 */
export function render(parent, content) {
  const wanted = nodes(content);
  const keys = new Set(wanted.map(key));
  for (const old of [...parent.children]) {
    if (key(old) && !keys.has(key(old))) old.remove();
  }
  for (const [i, next] of wanted.entries()) {
    const here = parent.childNodes[i] ?? null;
    if (!here || key(here) !== key(next)) {
      const moved = key(next) && [...parent.childNodes].slice(i).find((node) => key(node) === key(next));
      parent.insertBefore(moved || next, here);
      if (!moved) continue;
    }
    const old = parent.childNodes[i];
    if (old.nodeName !== next.nodeName) old.replaceWith(next);
    else if (old instanceof Element && next instanceof Element) update(old, next);
    else if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
  }
  while (parent.childNodes.length > wanted.length) parent.lastChild?.remove();
}

/** @param {Node} node */
function key(node) {
  return (node instanceof Element && node.getAttribute("data-key")) || "";
}

/** @param {Element} old @param {Element} next */
function update(old, next) {
  if (old instanceof HTMLDetailsElement) {
    const selection = getSelection();
    if (old.open && selection?.type === "Range" && selection.containsNode(old, true)) return; // new text would end the selection
    // The page opens an element once, by adding data-opened. From then on, the user decides.
    next.toggleAttribute("open", old.open || (next.hasAttribute("data-opened") && !old.hasAttribute("data-opened")));
  }
  for (const name of old.getAttributeNames()) {
    if (!next.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  if (old instanceof HTMLElement && next instanceof HTMLElement) old.onclick = next.onclick;
  if (old instanceof HTMLInputElement && next instanceof HTMLInputElement) old.checked = next.checked;
  render(old, [...next.childNodes]);
}
