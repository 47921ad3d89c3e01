// SPDX-License-Identifier: Apache-2.0

/** @import { Attempt, Content, Excerpt, Retry } from "./types.js" */
import { h } from "./dom.js";
import { attempt, hexDump, indentJSON, inline, number, plural, preview } from "./format.js";
import { card, codeBlock, empty, facts, table } from "./widgets.js";

/** @param {Content} content @param {string} title */
export function messageCard({ payload, frame, null: isNull, headers, omitted_headers = 0 }, title = "Message") {
  const shown = frame?.format === "text" ? frame.body : payload;
  const note = shown.encoding !== "redacted" && [
    frame && `Schema ID ${frame.schema_id}, `,
    plural(payload.size, "byte"),
    shown.truncated && ". Only the start is shown.",
  ];
  const list = table(headers ?? [], [
    ["Header", (header) => h("code", {}, header.name)],
    ["Value", (header) => h("code", {}, inline(header.value)), "wide"],
  ]);
  return card(
    title,
    h("span.muted", {}, note, omitted_headers > 0 && ` (${number(omitted_headers)} headers not shown)`),
    frame?.format === "protobuf" && facts({ "As protobuf": codeBlock(inline(frame.body)) }),
    frame?.format === "binary" && facts({ "As text": codeBlock(inline(frame.body)) }),
    isNull ? empty("Tombstone", "The payload is null.") : payloadBlock(shown),
    headers && list,
  );
}

/** @param {Excerpt} payload */
function payloadBlock({ encoding, data }) {
  if (encoding === "redacted") return empty("Redacted", "This service does not show payloads.");
  return codeBlock(encoding === "hex" ? hexDump(data) : indentJSON(data));
}

/** @param {Content & Pick<Retry, "key" | "error">} message */
export function payloadCell({ key, error, ...content }) {
  return [
    h("code", {}, preview(content)),
    key && h("p.muted", {}, `Key: ${inline(key)}`),
    error && h("p.bad", {}, error),
  ];
}

/** @param {Attempt[]} [history] */
export function historyCard(history) {
  if (!history) return undefined;
  const list = table(history, [
    ["Attempt", (a) => [attempt(a.number), a.replay && h("span.muted", {}, ` in replay ${a.replay}`)]],
    ["Time", (a) => new Date(a.time).toLocaleString()],
    ["Error", (a) => a.error, "wide"],
  ]);
  return card("Attempt history", "", list);
}
