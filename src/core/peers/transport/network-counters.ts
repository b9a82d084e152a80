/** Traffic of this node's network since its start. */
export interface NetworkCounters {
  framesSent: number;
  framesReceived: number;
  bytesSent: number;
  bytesReceived: number;
  /** Raft messages that were dropped instead of sent. */
  dropped: number;
  /** Connections made by other nodes. */
  accepted: number;
  /** Connections that ended because of invalid data. */
  malformed: number;
  /** Connections that this node or the other one refused. */
  refused: number;
}

export const noTraffic = (): NetworkCounters => ({
  framesSent: 0,
  framesReceived: 0,
  bytesSent: 0,
  bytesReceived: 0,
  dropped: 0,
  accepted: 0,
  malformed: 0,
  refused: 0,
});
