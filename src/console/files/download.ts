/** Leaves a download to the browser, which shows its progress and its failure in its own list. */
export function downloadFrom(name: string, url: string): void {
  const link = document.createElement("a");
  link.href = url;
  link.download = name;
  link.click();
}

/** Hands a file to the browser. */
export function download(name: string, parts: BlobPart[]): void {
  const url = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  downloadFrom(name, url);
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}
