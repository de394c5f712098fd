// @ts-check
// Sends requests to drax-web, and shows a notice while anything in view may be old. Each response
// says when a quorum last confirmed the node's copy of the keys, and each part of the page passes
// that on when it draws the response.

import { byId, html, patch } from "./dom.js";
import { relative, utc } from "./text.js";

/** @typedef {{old: boolean, time_ms: number, age_ms: number, readMs: number}} Copy
 *   the header Drax-Copy, and when it arrived, by Date.now() */

/** A part that has not been renewed for this long is old, for example in a hidden tab. */
const RENEWED_MS = 15000;

/** What each part shows, by the id of its element. @type {Map<string, Copy>} */
const copies = new Map();
let silent = false;

/** @param {Copy} copy */
export function asOf({ time_ms }) {
  return time_ms ? `${utc(time_ms)} UTC` : "an unknown time";
}

/** @param {string} id @param {Copy} [copy] none if the part shows no data */
export function copyShown(id, copy) {
  if (copy) copies.set(id, copy);
  else copies.delete(id);
  noticeShow();
}

function noticeShow() {
  const oldest = [...copies].filter(([id]) => byId(id).offsetParent).map(([, copy]) => copy)
    .filter(({ old, readMs }) => silent || old || Date.now() > readMs + RENEWED_MS)
    .sort((a, b) => a.time_ms - b.time_ms).at(0);
  byId("old").hidden = !oldest;
  if (!oldest) return;
  const why = silent ? "the node is not responding"
    : oldest.old ? "no quorum has confirmed it" : "it has not been read again yet";
  // A screen reader would repeat the notice whenever the age changes.
  const age = html("span", { "aria-hidden": "true" },
    ` (${relative(oldest.readMs - oldest.age_ms - Date.now())})`);
  patch(byId("old"), html("strong", {}, `This copy of the keys may be old, because ${why}. `),
    ...oldest.time_ms ? [`It was last known to be current at ${asOf(oldest)}`, age]
      : ["It has not been known to be current since the node started"],
    ". Values may have changed, and locks may have been lost.");
}

/** @type {Record<number, string>} */
const FAILURES = {
  400: "The key is too long.",
  403: "The user web does not have permission to read this.",
  404: "This key does not exist.",
  503: "This node cannot read the keys now. The cluster view says why.",
};

/**
 * Returns the response with its `copy`, or `{failure, code}` with an error message and the HTTP
 * status, if any.
 * @param {string} url @returns {Promise<any>}
 */
export async function ask(url, timeoutMs = 5000) {
  const failure = "This node is not responding.";
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(timeoutMs) });
    const copy = { ...JSON.parse(response.headers.get("Drax-Copy") ?? ""), readMs: Date.now() };
    const { status: code } = response;
    silent = false;
    if (response.ok) return { ...await response.json(), copy };
    const advice = code === 403 ? (await response.json()).advice : undefined;
    return { failure: advice ?? FAILURES[code] ?? failure, code, copy };
  } catch {
    silent = true;
    noticeShow();
    return { failure };
  }
}

document.addEventListener("visibilitychange", noticeShow);
