// SPDX-License-Identifier: Apache-2.0

/** @import { Endpoint, EndpointHealth, View } from "./types.js" */
import { get } from "./api.js";
import { h } from "./dom.js";
import { number, plural } from "./format.js";
import { badge, card, codeBlock, facts, heading, time } from "./widgets.js";

/** @type {View} */
export async function pluginsView(status) {
  const described = new Map((await get("endpoints")).map((e) => [e.name, e]));
  const scope = status.replicas && " These are this replica's plugins.";
  return [
    heading("Plugins", ["Each endpoint runs its own plugin. Some capabilities depend on its settings.", scope]),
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
      Failing: e.failing?.map((d) => h("p.bad", {}, `${d.name}, since `, time(d.since), `: ${d.reason}`)),
      Transport: [e.transport, " ", h("span.muted", {}, about?.version)],
      Restarts: number(e.restarts),
      Published: `${number(confirmed)} confirmed, ${number(refused)} refused, ${number(unknown)} unknown`,
      Discarded: e.lost !== undefined && h("span.bad", {}, plural(e.lost, "message")),
      Supports: about && capabilities(about, true),
      Lacks: about && capabilities(about, false),
      "Latest output": e.stderr && codeBlock(e.stderr.join("\n")),
    }),
  );
}

/** @param {Endpoint} about @param {boolean} supported */
function capabilities(about, supported) {
  const names = Object.keys(about.capabilities).filter((name) => about.capabilities[name] === supported);
  const chips = names.map((name) => h(`span.chip.${supported ? "good" : "muted"}`, {}, name.replaceAll("_", " ")));
  return chips.length > 0 && h("p.chips", {}, chips);
}
