// @ts-check
// Makes characters visible that would otherwise hide, or reorder the text around them.

// Control, format (including bidi) and separator characters. A zero-width joiner within an emoji is left alone.
const HIDDEN = /((?!(?<=[\p{Extended_Pictographic}\p{Emoji_Modifier}\uFE0F])\u200D)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}])/gu;
const HIDDEN_IN_BLOCK = new RegExp(`(?![\\n\\t])${HIDDEN.source}`, "gu");
const SHORT_ESCAPES = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/**
 * @param {string} character
 * @returns {string}
 */
export function escapeCharacter(character) {
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase();
  return SHORT_ESCAPES[character] ?? (code.length > 4 ? `\\u{${code}}` : `\\u${code.padStart(4, "0")}`);
}

/**
 * Splits text so that every odd element is one hidden character.
 * @param {string} text
 * @param {boolean} isBlock Line feeds and tabs count as ordinary text.
 * @returns {string[]}
 */
export function splitHidden(text, isBlock) {
  return text.split(isBlock ? HIDDEN_IN_BLOCK : HIDDEN);
}

/**
 * @param {string} text
 * @param {boolean} [isBlock]
 * @returns {string} The text with escapes in place of hidden characters.
 */
export function visible(text, isBlock = false) {
  return text.replace(isBlock ? HIDDEN_IN_BLOCK : HIDDEN, escapeCharacter);
}
