// @ts-check
// What the views show of a directory that the user web may not read.

import { html } from "./dom.js";

/**
 * The widest readable directories under the unreadable directory `refused`.
 * @param {string} refused @param {string[]} grants
 */
export function grantsBelow(refused, grants) {
  const below = grants.map((grant) => `${grant}/`)
    .filter((dir) => dir.startsWith(refused) && dir !== refused);
  return below.filter((dir) => !below.some((wide) => wide !== dir && dir.startsWith(wide)));
}

export function grantAdvice() {
  return ["The web UI shows only the keys that the user web can read. To show a directory to " +
    "everyone who can reach the web UI, run:",
    html("code", {}, "drax-cli user grant web --read DIR")];
}
