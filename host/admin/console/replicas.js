// SPDX-License-Identifier: Apache-2.0

/** @import { Status } from "./types.js" */
import { h } from "./dom.js";
import { number } from "./format.js";
import { card, table, time } from "./widgets.js";

/** The host stops counting the outbox here. */
const outboxLimit = 10_000;

/** Lists the replicas, if they share a journal. @param {Status} status */
export function replicasCard({ replicas, outbox = 0 }) {
  if (!replicas) return undefined;
  return card(
    "Replicas",
    h("span.muted", {}, `Outbox: ${number(outbox)}${outbox >= outboxLimit ? " or more" : ""} waiting`),
    table(replicas, [
      ["Name", (r) => [r.name, " ", r.self && h("span.chip", {}, "this replica")], "wide"],
      ["Started", (r) => time(r.started)],
      ["Last heartbeat", (r) => time(r.seen)],
    ]),
  );
}
