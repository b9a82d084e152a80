/** Keeps the tools of frameworks from asking the internet for news. */
const { fetch } = globalThis;
globalThis.fetch = async (asked, options) => {
  const { hostname } = new URL(asked.url ?? asked);
  if (["", "localhost", "127.0.0.1"].includes(hostname)) return fetch(asked, options);
  throw new Error(`tests don't reach ${hostname}`);
};
