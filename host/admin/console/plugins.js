// SPDX-License-Identifier: Apache-2.0

/** @import { Endpoint, EndpointHealth, View } from "./types.js" */
import { get } from "./api.js";
import { h } from "./dom.js";
import { number } from "./format.js";
import { badge, card, codeBlock, facts, heading, time } from "./widgets.js";

/** @type {View} */
export async function pluginsView(status) {
  const described = new Map((await get("endpoints")).map((e) => [e.name, e]));
  return [
    heading("Plugins", "Each endpoint runs its own transport plugin."),
    status.endpoints.map((e) => plugin(e, described.get(e.name))),
  ];
}

/** @param {EndpointHealth} e @param {Endpoint} [about] missing during startup */
function plugin(e, about) {
  const { confirmed, refused, unknown } = e.published;
  return card(
    [e.name, " ", badge(e.state)],
    h("span.muted", {}, "State changed ", time(e.since)),
    facts({
      Problem: e.reason,
      Transport: [e.transport, " ", h("span.muted", {}, about?.version)],
      Restarts: number(e.restarts),
      Published: `${number(confirmed)} confirmed, ${number(refused)} refused, ${number(unknown)} unknown`,
      Capabilities: about?.capabilities.map((set) => chips(set.split(", "))),
      Features: about && (about.features.length ? chips(about.features) : "none"),
      "Latest output": e.stderr && codeBlock(e.stderr.join("\n")),
    }),
  );
}

/** @param {string[]} names */
function chips(names) {
  return h("p.chips", {}, ...names.map((name) => h("span.chip", {}, name)));
}
