// @ts-check
// Rates and mean latencies of the whole cluster, computed from the members' counters.

import { byId, html, patch, svg } from "./dom.js";
import { count, duration } from "./text.js";

/** @typedef {import("./cluster.js").Member} Member */
/** @typedef {{time: number, values: number[]}} Sample NaN means no data */

const STEP_MS = 1000;
const SPAN_MOST_MS = 120000;
const PLOTS = [
  { title: "Writes per second", format: count },
  { title: "Mean write latency", format: duration },
  { title: "Reads per second", format: count },
  { title: "Mean read latency", format: duration },
];

/** @type {Sample[]} */
let samples = [];
/** @type {Member[]} */
let before = [];
let beforeMs = -Infinity;

/** @param {Member[]} members */
export function plotsAdd(members) {
  const time = performance.now();
  if (time < beforeMs + STEP_MS) return;
  samples = samples.filter((sample) => sample.time > time - SPAN_MOST_MS);
  if (before.length) {
    const values = [...growth(members, "writes"), ...growth(members, "reads")];
    if (!samples.length) samples.push({ time: time - STEP_MS, values }); // a line needs 2 points
    samples.push({ time, values });
  }
  before = members;
  beforeMs = time;
  patch(byId("plots"), ...PLOTS.map((_, at) => plot(at, time)));
}

/** Returns [rate per second, mean ms]. @param {Member[]} members @param {string} kind */
function growth(members, kind) {
  let [rate, requests, us] = [0, 0, 0];
  for (const member of members) {
    const now = member.status?.vitals;
    const then = before.find(({ id }) => id === member.id)?.status?.vitals;
    if (!now || !then || now[kind] < then[kind] || now.time_ms <= then.time_ms) continue;
    requests += now[kind] - then[kind];
    rate += 1000 * (now[kind] - then[kind]) / (now.time_ms - then.time_ms);
    us += now[`${kind}_us`] - then[`${kind}_us`];
  }
  return [rate, requests ? us / requests / 1000 : NaN];
}

/** @param {number} at @param {number} now */
function plot(at, now) {
  const { title, format } = PLOTS[at];
  const known = samples.filter(({ values }) => !Number.isNaN(values[at]));
  const most = Math.max(0, ...known.map(({ values }) => values[at]));
  const span = Math.max(STEP_MS, now - (samples[0]?.time ?? now));
  const points = known.map(({ time, values }) =>
    [100 - 100 * (now - time) / span, 20 - 20 * values[at] / (most || 1)]);
  const curve = points.length ? `M${points[0]}L${points.join(" ")}` : "";
  const seconds = count(span / 1000);
  const last = samples.at(-1)?.values[at] ?? NaN;
  return html("figure", { class: "card" },
    html("figcaption", {}, title),
    html("strong", {}, Number.isNaN(last) ? "–" : format(last)),
    svg("svg", { viewBox: "0 0 100 20", preserveAspectRatio: "none", "aria-hidden": "true" },
      svg("path", { class: "area", d: curve && `${curve}V20H${points[0][0]}Z` }),
      svg("path", { class: "curve", d: curve })),
    html("small", {}, most ? `${seconds} s peak: ${format(most)}` : `none in ${seconds} s`));
}
