// SPDX-License-Identifier: Apache-2.0

/** @import { Status } from "./types.js" */
import { h } from "./dom.js";
import { outboxLink } from "./outbox.js";
import { card, empty, table, time } from "./widgets.js";

/** Lists the replicas, if they share a journal. @param {Status} status */
export function replicasCard(status) {
  if (!status.replicas) return undefined;
  const list = table(status.replicas, [
    ["Name", (r) => [r.name, " ", r.self && h("span.chip", {}, "this replica")], "wide"],
    ["Started", (r) => time(r.started)],
    ["Last heartbeat", (r) => time(r.seen)],
  ]);
  const unknown = empty("Unknown", "The replicas cannot be listed while the journal is failing.");
  return card("Replicas", outboxLink(status), status.counts_stale ? unknown : list);
}
