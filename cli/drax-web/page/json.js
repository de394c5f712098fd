// @ts-check
// Indents JSON. Only white space changes: parsing and printing it again would round large numbers,
// reorder numeric names and drop repeated ones.

const TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
const DEPTH_MOST = 20; // deeper levels are not indented further, which bounds the output

/** Returns null unless `text` is a JSON object or array. @param {string} text */
export function jsonIndented(text) {
  try {
    if (!(JSON.parse(text) instanceof Object)) return null;
  } catch {
    return null;
  }
  let depth = 0;
  const newline = (/** @type {number} */ change) =>
    `\n${"  ".repeat(Math.min(depth += change, DEPTH_MOST))}`;
  return (text.match(TOKEN) ?? []).map((token) => {
    if (token === "{" || token === "[") return token + newline(1);
    if (token === "}" || token === "]") return newline(-1) + token;
    if (token === ",") return token + newline(0);
    if (token === ":") return ": ";
    return token.startsWith('"') ? token : token.replace(/\s/g, "");
  }).join("");
}
