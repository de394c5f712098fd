// @ts-check
// The cluster view: the cluster's health, doctor's findings, a card for each member, and the recent
// changes.

import { ask, copyShown } from "./ask.js";
import { byId, facts, html, patch } from "./dom.js";
import { pictureDraw, standingOf, toneOf } from "./picture.js";
import { plotsAdd } from "./plots.js";
import { count, duration, relative, size, utc } from "./text.js";

/**
 * As in docs/reference/PROTOCOL.md, cli/status/collector.h, cli/status/verdict.h and
 * cli/drax-web/changes.c.
 * @typedef {Record<string, number> & {running: boolean}} Etcd
 * @typedef {Record<string, number> & {unreached: number[], etcd?: Etcd}} Vitals
 * @typedef {{addr: string, role: string, leader: number?, term: number, revision: number,
 *   commit: number, applied: number, version: string, node: number, standing: string,
 *   ready: boolean, explanation: string, vitals?: Vitals}} Status
 * @typedef {{id: number, role: string, addr: string, status?: Status, error?: string,
 *   unhealthy?: string, name?: string, learner?: string}} Member
 * @typedef {{kind: string, members: number, unhealthy: number, voters: number, quorum: number,
 *   running: number, spare: number, wanted: number}} Verdict
 * @typedef {{failed: boolean, overdue: boolean, time_s: number}} Backup
 * @typedef {{finding: string, node?: string, text: string}} Finding
 * @typedef {{change: string, addr: string, time_ms: number, term?: number, reason?: string}} Change
 * @typedef {{failure?: string, status: Status, members: Member[], verdict: Verdict,
 *   backup?: Backup, findings?: Finding[], changes?: Change[], outside?: boolean,
 *   copy?: import("./ask.js").Copy}} Report
 */

const PAUSE_MS = 400;
const PATIENCE_MS = 2500;
const CERTIFICATES = { cert_expiry_s: "Server", ca_expiry_s: "CA", client_expiry_s: "Client" };

/** The members to draw if the node that serves this page stops responding. @type {Member[]} */
let without = [];

export async function clusterFollow() {
  for (;;) {
    if (!document.hidden) show(await ask("api/cluster", PATIENCE_MS));
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

/** @param {Report} report */
function show(report) {
  const { failure, status, members, verdict, backup, findings = [], changes = [] } = report;
  const waiting = waitingWords(report);
  if (report.copy) copyShown("to-cluster", report.copy); // that link is in every view
  byId("live").classList.toggle("old", Boolean(failure));
  byId("live").hidden = Boolean(waiting) && members.length < 2;
  byId("checkup").hidden = !findings.length;
  const why = failure || status.ready ? "" : status.explanation;
  patch(byId("awaited"), why && `${why[0].toUpperCase()}${why.slice(1)}.`);
  if (failure) {
    verdictShow("bad", "This node is not responding",
      "This is its last known status. Try the web UI of another node.");
    pictureDraw(without);
    return;
  }
  members.sort((a, b) => a.addr.localeCompare(b.addr, "en", { numeric: true }));
  const leader = members.filter((member) => member.status?.role === "leader")
    .sort((a, b) => (b.status?.term ?? 0) - (a.status?.term ?? 0)).at(0);
  const best = leader?.status ?? status;
  const nowMs = status.vitals?.time_ms ?? Date.now(); // the browser's clock may be wrong
  const election = changes.find(({ change, term }) =>
    change === "elected" && term === leader?.status?.term);
  const wanted = [0, verdict.voters].includes(verdict.wanted) ? "" : `, ${verdict.wanted} wanted`;
  verdictShow(...waiting ?? verdictWords(verdict, report.findings));
  patch(byId("here"), `connected to ${status.addr}`);
  findingsShow(findings);
  patch(byId("facts"), ...facts({
    Keys: best.vitals ? count(best.vitals.keys) : "–",
    Revision: count(best.revision),
    "Leader elected": election ? relative(Math.min(0, election.time_ms - nowMs)) : "–",
    "Voters that answer": `${verdict.running} of ${verdict.voters}${wanted}`,
    Size: best.vitals?.quota_used_bytes === undefined ? "–" : size(best.vitals.quota_used_bytes),
    "Last backup": backup ? lastBackup(backup, nowMs) : "–",
    ...firstExpiry(members, nowMs),
  }));
  patch(byId("members"), ...members.map((member) => card(member, best.commit)));
  patch(byId("changes"), ...changes.map((change) => changeRow(change, nowMs)).reverse());
  pictureDraw(members, leader);
  plotsAdd(members);
  without = members.map((each) => each.id === status.node ? { ...each, status: undefined } : each);
}

/**
 * As verdictWords, if the node itself is outside its cluster, and so cannot judge it.
 * @param {Report} report @returns {[string, string, string]?}
 */
function waitingWords({ status, outside }) {
  if (!outside) return null;
  const state = { starting: "is starting", seeking: "has not joined a cluster yet",
    catching_up: "has not caught up with its cluster" }[status.standing];
  return state ? ["warn", `This node ${state}`, ""] : ["bad", "This node is in no cluster", ""];
}

/**
 * The tone, the headline and its meaning.
 * @param {Verdict} verdict @param {Finding[]} [findings]
 * @returns {[string, string, string]}
 */
function verdictWords({ kind, members, unhealthy, voters, quorum, spare }, findings) {
  const doctor = "Run drax-cli doctor for advice.";
  const margin = spare > 0 ? `The cluster is available, and can lose ${spare} of its voters.`
    : voters < 3 ? "A cluster needs at least three voters to tolerate a failure."
      : "The cluster is available, but cannot lose another voter.";
  if (kind === "no_quorum") {
    return ["bad", "No quorum", `Writes need ${quorum} of ${voters} voters. ${doctor}`];
  }
  if (kind === "no_leader") {
    return ["bad", "No leader", `Writes are waiting for an election. ${doctor}`];
  }
  if (kind === "no_space") {
    return ["warn", "Out of space", `Reads work, but writes that add data are refused. ${doctor}`];
  }
  if (kind === "degraded") {
    const headline = members === 1 ? "The node is unavailable"
      : `${unhealthy} of ${members} members ${unhealthy === 1 ? "is" : "are"} unavailable`;
    return spare < 0 ? ["bad", headline, doctor] : ["warn", headline, margin];
  }
  const tone = !findings ? "unchecked" : findings.length ? "warn" : "good";
  return [tone, members > 1 ? `All ${members} members are up` : "The node is up", margin];
}

/** @param {string} tone @param {string} headline @param {string} meaning */
function verdictShow(tone, headline, meaning) {
  byId("verdict").className = tone;
  patch(byId("headline"), headline);
  patch(byId("meaning"), meaning);
  document.title = ["warn", "bad"].includes(tone) ? `⚠ ${headline} · Drax` : "Drax";
}

/** @param {Finding[]} findings */
function findingsShow(findings) {
  patch(byId("problems"), findings.length === 1 ? "1 problem" : `${findings.length} problems`);
  patch(byId("findings"), ...findings.map(({ node, text }) =>
    html("li", {}, html("strong", {}, node ?? "Cluster"), `: ${text}.`)));
}

/** @param {Change} change @param {number} nowMs */
function changeRow({ change, addr, time_ms, reason }, nowMs) {
  const what = { elected: "became the leader", promoted: "became a voter",
    demoted: "became a learner", added: "was added", removed: "was removed" }[change] ?? change;
  return html("li", {},
    html("time", {}, `${utc(time_ms)} UTC, ${relative(Math.min(0, time_ms - nowMs))}`),
    html("span", {}, html("strong", {}, addr), ` ${what}${reason ? `: ${reason}` : ""}.`));
}

/** @param {Backup} backup @param {number} nowMs */
function lastBackup({ failed, overdue, time_s }, nowMs) {
  if (failed) return "failed";
  if (time_s) return relative(Math.min(0, time_s * 1000 - nowMs));
  return overdue ? "invalid record" : "none known";
}

/**
 * The certificate of the etcd API that expires first, if there is any.
 * @param {Member[]} members @param {number} nowMs
 */
function firstExpiry(members, nowMs) {
  const first = members.flatMap(({ status }) => Object.entries(CERTIFICATES)
    .map(([field, name]) => ({ name, atMs: (status?.vitals?.etcd?.[field] ?? 0) * 1000 })))
    .filter(({ atMs }) => atMs).sort((a, b) => a.atMs - b.atMs).at(0);
  if (!first) return {};
  const verb = first.atMs > nowMs ? "expires" : "expired";
  return { [`${first.name} cert ${verb}`]: relative(first.atMs - nowMs) };
}

/** @param {Member} member @param {number} commit */
function card(member, commit) {
  const { status } = member;
  const standing = standingOf(member);
  const why = member.error === "PERMISSION_DENIED" ? "Authentication failed." : "Not responding.";
  const name = member.name ? `${member.name}, ` : "";
  const state = member.learner && member.learner !== standing ? `, ${member.learner}` : "";
  return html("li", { class: `card ${toneOf(member)}` },
    html("h2", {}, html("span", {}, member.addr), html("span", { class: "badge" }, standing)),
    html("small", {}, `${name}${member.role} ${member.id}${state}`),
    ...(status && member.unhealthy ? [html("p", {}, `Unavailable: ${member.unhealthy}.`)] : []),
    status ? html("dl", {}, ...metrics(status, commit)) : html("p", {}, why));
}

/** @param {Status} status @param {number} commit */
function metrics({ applied, version, vitals }, commit) {
  return facts({
    Applied: count(applied),
    Behind: count(Math.max(0, commit - applied)),
    Release: version,
    Sync: vitals?.sync_us ? duration(vitals.sync_us / 1000) : "–",
    "Disk free": vitals ? size(vitals.disk_free_bytes) : "–",
    Memory: vitals?.memory_percent ? `${vitals.memory_percent}%` : "–",
    ...(vitals?.etcd && {
      "etcd clients": vitals.etcd.running ? count(vitals.etcd.connections) : "down",
    }),
  });
}
