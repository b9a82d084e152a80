/** Size limit, as JSON, for a WebSocket or protobuf request, because the main thread reads those in one piece. */
export const requestBytesMax = 64 * 1024 * 1024;

/** Read results that are larger than this as JSON are refused in protobuf, because a message can't be streamed. */
export const protobufResultBytesMax = 10 * 1024 * 1024;
