// @ts-check
// Draws the members as a tree under their leader, each with its name and its standing.

import { byId, html, patch } from "./dom.js";

/** @typedef {import("./cluster.js").Member} Member */

/** Where the member says that it stands. @param {Member} member */
export function standingOf({ status }) {
  if (!status) return "unreachable";
  const standing = status.standing.replace("_", " ");
  return standing === "voter" && status.role === "leader" ? "leader" : standing;
}

/** The class that gives a member its color. @param {Member} member */
export function toneOf(member) {
  const standing = standingOf(member);
  const sound = !member.unhealthy && ["leader", "voter", "spare"].includes(standing);
  return sound || !member.status ? standing : "warn";
}

/** @param {Member[]} members @param {Member} [leader] */
export function pictureDraw(members, leader) {
  const rank = (/** @type {Member} */ each) => each === leader ? 0 : each.role === "voter" ? 1 : 2;
  const unreached = leader?.status?.vitals?.unreached ?? [];
  patch(byId("picture"), ...[...members].sort((a, b) => rank(a) - rank(b)).map((member) => {
    const cutOff = member.status && unreached.includes(member.id);
    const led = leader && member !== leader ? " led" : "";
    return html("li", { class: `${cutOff ? "unreachable" : toneOf(member)}${led}` },
      html("span", {}, member.name ? `${member.name} (${member.addr})` : member.addr),
      html("strong", {}, `${standingOf(member)}${cutOff ? ", cut off from the leader" : ""}`));
  }));
}
