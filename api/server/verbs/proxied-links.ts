/**
 * Rewrites the links in proxied HTML pages, because the pages are not written to be served behind a proxy.
 * For example, a link to `/style.css` gets the proxy path as a prefix. Pure functions.
 */

const attributes = 'href|src|action|formaction|poster|background|longdesc|data|cite';
const rootedLink = new RegExp(`(\\s(?:${attributes})\\s*=\\s*["']?)/(?!/)`, 'gi');

/** The maximum number of bytes buffered while waiting for the end of an HTML tag. */
const longestTag = 64 * 1024;

/** Streams an HTML page and adds `prefix` to its root-relative links. */
export async function* withLinksBelow(prefix: string, page: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let rest = '';
  for await (const piece of page) {
    // Decode as latin1, which maps bytes one to one, so that content in any encoding passes through
    // unchanged.
    const text = rest + piece.toString('latin1');
    const lastTag = text.lastIndexOf('<');
    const end = lastTag < 0 || text.length - lastTag > longestTag ? text.length : lastTag;
    rest = text.slice(end);
    if (end > 0) yield Buffer.from(linksBelow(prefix, text.slice(0, end)), 'latin1');
  }
  if (rest !== '') yield Buffer.from(linksBelow(prefix, rest), 'latin1');
}

function linksBelow(prefix: string, text: string): string {
  return text.replace(/<[a-z][^<>]*/gi, (tag) => tag.replace(rootedLink, `$1${prefix}/`));
}

/**
 * Rewrites a redirect's Location so that it goes through the proxy. `host` is the Host header that the
 * backend received.
 */
export function locationBelow(prefix: string, location: string, host: string | undefined): string {
  if (/^\/(?!\/)/.test(location)) return prefix + location;
  if (!URL.canParse(location) || new URL(location).host !== host) return location;
  const { pathname, search, hash } = new URL(location);
  return prefix + pathname + search + hash;
}
