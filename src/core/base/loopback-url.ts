/** `URL` writes hosts in lower case, IPv4 in decimal, and `::ffff:127.0.0.1` as `::ffff:7f00:1`. */
const loopbackHost = /^(?:localhost|127(?:\.\d+){3}|\[::(?:1|ffff:7f\w\w:\w+)\])$/;

/** Returns whether a URL names `localhost`, 127.0.0.0/8 or ::1. As in Go, these never go to a proxy, which would reach its own machine. */
export const isLoopbackUrl = (url: string): boolean => URL.canParse(url) && loopbackHost.test(new URL(url).hostname);
