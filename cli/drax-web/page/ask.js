// @ts-check
// Sends requests to drax-web. Each response says whether the node's copy of the keys may be old, so
// the notice about that is kept here, and no view can show an old figure without it.

import { byId, html, patch } from "./dom.js";
import { relative, utc } from "./text.js";

/** When a quorum last confirmed the copy: by the node's clock (0: never), and by the page's. */
let confirmed = { nodeMs: 0, pageMs: 0 };

/** The time for which the last response is true. */
export function asOf() {
  return confirmed.nodeMs ? `${utc(confirmed.nodeMs)} UTC` : "an unknown time";
}

/** @param {string} why empty if the copy is current */
function oldShow(why) {
  // A screen reader would repeat the notice whenever the age changes.
  const age = html("span", { "aria-hidden": "true" },
    ` (${relative(confirmed.pageMs - performance.now())})`);
  const when = confirmed.nodeMs ? [`It was last known to be current at ${asOf()}`, age] :
    ["It has not been known to be current since the node started"];
  byId("old").hidden = !why;
  if (!why) return;
  patch(byId("old"),
    html("strong", {}, `This node's copy of the keys may be old, because ${why}. `),
    ...when, ". Values may have changed, and locks may have been lost.");
}

/** @param {Response} response */
function copyNote(response) {
  const { old, time_ms, age_ms } = JSON.parse(response.headers.get("Drax-Copy") ?? "");
  confirmed = { nodeMs: time_ms, pageMs: performance.now() - age_ms };
  oldShow(old ? "no quorum confirms it" : "");
}

/** @type {Record<number, string>} */
const FAILURES = {
  400: "The key is too long.",
  403: "The user web does not have permission to read this.",
  404: "This key does not exist.",
  503: "This node cannot read the keys now. The cluster view says why.",
};

/**
 * Returns the response, or `{failure, code}` with an error message and the HTTP status, if any.
 * @param {string} url @returns {Promise<any>}
 */
export async function ask(url, timeoutMs = 5000) {
  const failure = "This node is not responding.";
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(timeoutMs) });
    copyNote(response);
    if (response.ok) return await response.json();
    const advice = response.status === 403 ? (await response.json()).advice : undefined;
    return { failure: advice ?? FAILURES[response.status] ?? failure, code: response.status };
  } catch {
    oldShow("the node is not responding");
    return { failure };
  }
}
