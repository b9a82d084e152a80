/** Free space, in segments, that is reserved for transactions that don't grow the database. */
const keptSegments = 4;
/** The minimum reserved space. The nodes of a cluster differ by a few transactions, however small their segments are. */
const keptBytesMin = 64 * 1024 * 1024;
/** On a small disk, at most this fraction is reserved. */
const keptShareMax = 1 / 4;

/** Returns the space on a disk of `totalBytes` that is reserved for the log, and into which the database may not grow. */
export const reservedSpaceBytes = (segmentBytes: number, totalBytes = Number.POSITIVE_INFINITY): number =>
  Math.min(Math.max(keptSegments * segmentBytes, keptBytesMin), totalBytes * keptShareMax);
