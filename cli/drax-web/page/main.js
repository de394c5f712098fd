// @ts-check
// Selects the view. Everything that the visitor has chosen is kept in the URL, after the #.

import { clusterFollow } from "./cluster.js";
import { byId } from "./dom.js";
import { keysShow } from "./keys.js";

function route() {
  const chosen = location.hash.startsWith("#keys") ? "keys" : "cluster";
  for (const view of ["cluster", "keys"]) {
    byId(view).hidden = view !== chosen;
    byId(`to-${view}`).ariaCurrent = view === chosen ? "page" : null;
  }
  if (chosen === "keys") keysShow();
}

addEventListener("hashchange", route);
route();
clusterFollow();
