// @ts-check
// Selects the view. Everything that the visitor has chosen is kept in the URL, after the #.

import { clusterFollow } from "./cluster.js";
import { byId } from "./dom.js";
import { keysShow } from "./keys.js";
import { locksShow } from "./locks.js";
import { sizesShow } from "./sizes.js";

const VIEWS = ["cluster", "keys", "locks", "sizes"];

function route() {
  const chosen = VIEWS.find((view) => location.hash.startsWith(`#${view}`)) ?? "cluster";
  for (const view of VIEWS) {
    byId(view).hidden = view !== chosen;
    byId(`to-${view}`).ariaCurrent = view === chosen ? "page" : null;
  }
  if (chosen === "keys") keysShow();
  if (chosen === "locks") locksShow();
  if (chosen === "sizes") sizesShow();
}

addEventListener("hashchange", route);
route();
clusterFollow();
