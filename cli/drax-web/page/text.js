// @ts-check
// Bytes and numbers as people read them. "Bytes" are a string with one character for each byte.

import { html } from "./dom.js";

// Would not be seen, or would turn their neighbours round. Joiners belong to words and emoji.
const UNSEEN = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;
/** @type {Record<string, string>} */
const ESCAPES = { "\n": "\\n", "\t": "\\t", "\r": "\\r" };

/** @param {string} character */
export function hex(character) {
  return (character.codePointAt(0) ?? 0).toString(16).padStart(2, "0");
}

/** @param {string} text */
export function toBytes(text) {
  return String.fromCharCode(...new TextEncoder().encode(text));
}

/** Null unless they are UTF-8. @param {string} bytes @param {boolean} cut within a character */
export function toText(bytes, cut = false) {
  const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  try {
    return decoder.decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)), { stream: cut });
  } catch {
    return null;
  }
}

/** A query of those that are not empty. @param {Record<string, string>} named bytes */
export function query(named) {
  return Object.entries(named).filter(([, bytes]) => bytes)
    .map(([name, bytes]) => `${name}=${bytes.replace(/[^\w./~-]/g, (byte) => `%${hex(byte)}`)}`)
    .join("&");
}

/** The other way. @param {string} text @returns {Record<string, string>} */
export function queryParse(text) {
  const pairs = [...text.matchAll(/(\w+)=([^&]*)/g)].map(([, name, value]) =>
    [name, value.replace(/%([\da-f]{2})/gi, (_, code) => String.fromCharCode(parseInt(code, 16)))]);
  return Object.fromEntries(pairs);
}

/**
 * Text in which nothing is hidden, and which leaves the direction around it alone.
 * @param {string} text @param {string} kept characters that stay as they are
 */
export function shown(text, kept = "", unseen = UNSEEN) {
  const out = html("bdi", {});
  let done = 0;
  for (const { 0: found, index } of text.matchAll(unseen)) {
    if (kept.includes(found)) continue;
    const code = found < "\x80" || unseen !== UNSEEN ? `\\x${hex(found)}` : `\\u{${hex(found)}}`;
    out.append(text.slice(done, index), html("span", { class: "escape" }, ESCAPES[found] ?? code));
    done = index + found.length;
  }
  out.append(text.slice(done));
  return out;
}

/** A key; its parts stay in their order whatever their scripts. @param {string} bytes */
export function keyShown(bytes) {
  return bytes.split(/(\/)/).filter(Boolean).map((part) => {
    const text = toText(part);
    return text === null ? shown(part, "", /[^ -~]/g) : shown(text);
  });
}

/** @param {number} value */
export function count(value) {
  return Math.round(value).toLocaleString("en");
}

/** @param {number} value @param {[number, string][]} units the largest first */
function scaled(value, units) {
  const [worth, name] = units.find(([least]) => value >= least) ?? units[units.length - 1];
  return `${Number((value / worth).toPrecision(3))} ${name}`;
}

/** @param {number} bytes */
export function size(bytes) {
  return scaled(bytes, [[1e12, "TB"], [1e9, "GB"], [1e6, "MB"], [1e3, "kB"], [1, "B"]]);
}

/** @param {number} ms */
export function duration(ms) {
  return scaled(ms, [[864e5, "d"], [36e5, "h"], [6e4, "min"], [1e3, "s"], [1, "ms"]]);
}
