// @ts-check
// Saves data as a file.

/**
 * @param {BlobPart[]} parts
 * @param {string} filename
 */
export function download(parts, filename) {
  const link = Object.assign(document.createElement("a"), { download: filename });
  link.href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  link.click();
  URL.revokeObjectURL(link.href);
}
