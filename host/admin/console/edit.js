// SPDX-License-Identifier: Apache-2.0

/** @import { Excerpt, Frame, Header, Letter } from "./types.js" */
import { ask, button } from "./actions.js";
import { getOne, post } from "./api.js";
import { h } from "./dom.js";
import { errorText } from "./format.js";
import { targetField } from "./replays.js";

/** The service adjusts these headers to an edited payload. */
const payloadHeaders = ["content-type", "x-longshore-schema"];

/** @param {Letter} letter */
export function editButton(letter) {
  return button("Edit", () => edit(letter), "reveals");
}

/** @param {Letter} letter */
async function edit(letter) {
  const payload =
    letter.frame?.format === "text" && !letter.frame.body.truncated
      ? framedField(letter.frame)
      : payloadField(letter.payload);
  const headers = headerFields(letter.headers ?? []);
  const target = await targetField([letter]);
  const note = h("p.muted", {}, "The dead letter keeps its original message.");
  const content = [payload.element, headers.element, target.element, note];
  const saved = await ask(
    `Edit dead letter ${letter.id}`,
    content,
    h("button.primary", {}, "Save and replay"),
    async () => {
      // Only changes are sent, because this page may not have the exact values.
      const patch = { payload: payload.change(), headers: headers.changes() };
      // An empty patch is sent too, so that the replay cannot use an edit that the user has not seen.
      const { changed } = await post(`dead-letters/${letter.id}/edit`, { ...patch, edited: letter.edited ?? "" });
      if (!patch.payload && !Object.keys(patch.headers).length) return "Nothing was changed.";
      if (!changed) await checkRest(letter, patch);
      return "The edit was saved.";
    },
  );
  if (!saved) return undefined;
  await post("replays", { ids: [letter.id], ...target.options() }).catch((error) => {
    throw new Error(`${saved} The replay failed: ${errorText(error)}`);
  });
  return `${saved} Replay requested.`;
}

/**
 * Fails if the parts that a patch leaves alone have changed. Call it if the letter had the patch's changes
 * already, as after a save whose response was lost, because another edit may have followed that one.
 * @param {Letter} opened
 * @param {{payload?: object, headers: object}} patch
 */
async function checkRest(opened, patch) {
  const named = [...Object.keys(patch.headers), ...(patch.payload ? payloadHeaders : [])].map((n) => n.toLowerCase());
  const rest = (/** @type {Letter} */ { payload, headers = [] }) =>
    JSON.stringify([patch.payload ?? payload, headers.filter(({ name }) => !named.includes(name.toLowerCase()))]);
  const current = await getOne("dead-letters", opened.id);
  if (current && rest(current) !== rest(opened)) {
    throw new Error("Your changes are saved, but the dead letter has another edit too. Open it again to see that.");
  }
}

/** @param {Excerpt} payload */
function payloadField({ encoding, data, truncated }) {
  if (truncated) {
    const advice = "The payload is too large to edit here. Use longshore dlq edit with --payload-file.";
    return { element: h("p.warn", {}, advice), change: () => undefined };
  }
  // A text area turns every line ending into \n. Only one kind can be restored, so a mix is edited as hex.
  const endings = new Set(data.match(/\r\n?|\n/g));
  const [ending = "\n"] = endings;
  const isHex = encoding === "hex" || endings.size > 1;
  const area = /** @type {HTMLTextAreaElement} */ (h("textarea", { rows: 9, spellcheck: "false" }));
  area.value = isHex ? toHex({ encoding, data }).replace(/../g, "$& ") : data;
  const initial = area.value;
  const value = () =>
    isHex
      ? { encoding: "hex", data: area.value.replace(/\s/g, "") }
      : { encoding: "text", data: area.value.replaceAll("\n", ending) };
  return {
    element: h("label.field", {}, isHex ? "Payload (hex)" : "Payload", area),
    change: () => (area.value === initial ? undefined : value()),
  };
}

/** Edits the text in a schema registry's frame. The API takes whole payloads. @param {Frame} frame */
function framedField({ schema_id, body }) {
  const field = payloadField(body);
  const keep = /** @type {HTMLInputElement} */ (h("input", { type: "checkbox", checked: "" }));
  const frameHex = `00${schema_id.toString(16).padStart(8, "0")}`;
  const change = () => {
    const edited = field.change();
    if (!keep.checked) return edited ?? body;
    return edited && { encoding: "hex", data: frameHex + toHex(edited) };
  };
  return { element: [field.element, h("label", {}, keep, ` Keep the frame with schema ID ${schema_id}`)], change };
}

/** @param {{encoding: string, data: string}} value */
function toHex({ encoding, data }) {
  if (encoding === "hex") return data;
  return Array.from(new TextEncoder().encode(data), (b) => b.toString(16).padStart(2, "0")).join("");
}

/** @param {Header[]} headers */
function headerFields(headers) {
  const rows = [...Map.groupBy(headers, (header) => header.name.toLowerCase()).values()].map(headerRow);
  const add = h("button", { type: "button" }, "Add header");
  add.onclick = () => {
    const row = headerRow([]);
    rows.push(row);
    add.before(row.element);
  };
  const elements = rows.map((row) => row.element);
  return {
    element: h("div.field", {}, "Headers", elements, add),
    changes: () => Object.fromEntries(rows.flatMap((row) => row.change())),
  };
}

/** @param {Header[]} same the headers of one name, or none for a new header */
function headerRow([old, ...repeats]) {
  const input = (/** @type {Record<string, string>} */ attributes) =>
    /** @type {HTMLInputElement} */ (h("input", attributes));
  const { encoding, data, truncated } = old?.value ?? { encoding: "text", data: "" };
  const isExact = encoding === "text" && !truncated && !/[\r\n]/.test(data) && !repeats.length;
  const initial = isExact ? data : "";
  const name = input({ "aria-label": "Header name", value: old?.name ?? "", ...(old && { readonly: "" }) });
  const label = `Value of ${old?.name ?? "the new header"}`;
  const value = input({ "aria-label": label, value: initial, placeholder: isExact ? "" : "(unchanged)" });
  const remove = input({ type: "checkbox", "aria-label": `Remove ${old?.name ?? "the new header"}` });
  /** @returns {[string, object | null][]} */
  const change = () => {
    if (remove.checked) return old ? [[old.name, null]] : [];
    const changed = value.value !== initial || (!old && name.value);
    return changed ? [[old?.name ?? name.value, { encoding: "text", data: value.value }]] : [];
  };
  return { element: h("div.header-row", {}, name, value, h("label", {}, remove, " Remove")), change };
}
