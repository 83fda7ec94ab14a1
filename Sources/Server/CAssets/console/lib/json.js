// @ts-check
// Parses and indents JSON without rounding large numbers. Indenting works on tokens, which also keeps repeated keys.

/** @typedef {{kind: "key" | "string" | "number" | "literal" | "plain", text: string}} Token */

// Deeper levels are not indented further, which keeps the output linear in the size of the input.
const MAX_INDENT = 32;
const WORD = /[^\s,\]}]+/y;
const SPACE = /\s*/y;

/**
 * @param {string} text
 * @returns {boolean}
 */
export function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * @param {string} text
 * @returns {any} An integer above 2^53 stays a string of its digits, if the browser gives access to the source.
 */
export function parseExactly(text) {
  const keepDigits = (_, value, { source = "" } = {}) => (/^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? source : value);
  return /\d{16}/.test(text) ? JSON.parse(text, keepDigits) : JSON.parse(text);
}

function endOfMatch(pattern, text, start) {
  pattern.lastIndex = start;
  return pattern.test(text) ? pattern.lastIndex : start + 1;
}

function endOfString(text, start) {
  let end = start + 1;
  while (end < text.length && text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
  return end + 1;
}

/**
 * @param {string} text Valid JSON, or a prefix of it.
 * @returns {Generator<Token>} The tokens, with line breaks and indentation in the plain ones.
 */
export function* indentedTokens(text) {
  let depth = 0;
  const lineBreak = () => `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;

  for (let start = endOfMatch(SPACE, text, 0); start < text.length; ) {
    const character = text[start];
    let end = start + 1;
    if (character === '"') {
      end = endOfString(text, start);
      yield { kind: text[endOfMatch(SPACE, text, end)] === ":" ? "key" : "string", text: text.slice(start, end) };
    } else if (character === "{" || character === "[") {
      const next = endOfMatch(SPACE, text, end);
      const isEmpty = text[next] === "}" || text[next] === "]";
      if (isEmpty) end = next + 1;
      else depth += 1;
      yield { kind: "plain", text: character + (isEmpty ? text[next] : lineBreak()) };
    } else if (character === "}" || character === "]") {
      depth -= 1;
      yield { kind: "plain", text: lineBreak() + character };
    } else if (character === "," || character === ":") {
      yield { kind: "plain", text: character + (character === "," ? lineBreak() : " ") };
    } else {
      end = endOfMatch(WORD, text, start);
      yield { kind: "tfn".includes(character) ? "literal" : "number", text: text.slice(start, end) };
    }
    start = endOfMatch(SPACE, text, end);
  }
}
