// @ts-check
// Keys, values and znode data. The API sends UTF-8 as text, and other bytes as Base64.

/**
 * @typedef {{text: string | null, base64: string | null, decoded?: string, isInteger?: boolean}} Field
 * The first two are null for a null field. `decoded` is JSON text.
 */

const BYTES_PER_LINE = 16;

/**
 * @param {any} source A record, header or znode.
 * @param {string} name
 * @returns {Field}
 */
export function fieldOf(source, name) {
  const integer = source[`${name}Integer`];
  const decoded = source[`${name}Json`] ?? integer;
  return { text: source[name] ?? null, base64: source[`${name}Base64`] ?? null, decoded, isInteger: integer !== undefined };
}

/**
 * @param {Field} field
 * @returns {Uint8Array}
 */
export function toBytes({ text, base64 }) {
  if (base64 === null) return new TextEncoder().encode(text ?? "");
  const binary = atob(base64);
  return new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
}

/**
 * @param {Field} field
 * @returns {string} Invalid UTF-8 becomes U+FFFD.
 */
export function toText(field) {
  return field.text ?? new TextDecoder("utf-8", { ignoreBOM: true }).decode(toBytes(field));
}

/**
 * @param {Uint8Array} bytes
 * @returns {string} Such as "00 ff".
 */
export function toHex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/**
 * @param {Uint8Array} bytes
 * @returns {string} Lines of an offset, 16 bytes, and their ASCII characters.
 */
export function hexDump(bytes) {
  const lines = [];
  for (let start = 0; start < bytes.length; start += BYTES_PER_LINE) {
    const line = bytes.subarray(start, start + BYTES_PER_LINE);
    const hex = `${toHex(line.subarray(0, 8))}  ${toHex(line.subarray(8))}`.padEnd(3 * BYTES_PER_LINE);
    const ascii = String.fromCharCode(...line.map((byte) => (byte >= 0x20 && byte < 0x7f ? byte : 0x2e)));
    lines.push(`${start.toString(16).padStart(8, "0")}  ${hex}  ${ascii}`);
  }
  return lines.join("\n");
}
