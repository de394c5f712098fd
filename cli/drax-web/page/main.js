// @ts-check
// Which view is shown. All that a visitor has chosen stands in the address, after the #.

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
