/** Room in segments that is kept for transactions which don't enlarge the database. */
const keptSegments = 4;
/** The least kept room. Nodes of a cluster differ by some transactions, however small their segments are. */
const keptBytesMin = 64 * 1024 * 1024;
/** The largest share of a small disk that is kept. */
const keptShareMax = 1 / 4;

/** Returns the room on a disk of `totalBytes` that is kept for the log, and into which the database may not grow. */
export const reservedSpaceBytes = (segmentBytes: number, totalBytes = Number.POSITIVE_INFINITY): number =>
  Math.min(Math.max(keptSegments * segmentBytes, keptBytesMin), totalBytes * keptShareMax);
