/** The names and URLs under which a local cluster answers on its own machine (docs/design/0129). Pure functions. */

/** Browsers resolve these names to the loopback addresses without asking DNS (RFC 6761). */
export const isLocalhostName = (host: string): boolean => host === 'localhost' || host.endsWith('.localhost');

/**
 * What is added to a port that the machine cannot open, in order of preference. Ports 80 and 443 thus stay below the
 * ports that Linux gives to outgoing connections, and avoid 10080, which browsers block.
 */
export const substituteOffsets = Array.from({ length: 12 }, (_, step) => 20_000 + step * 1000);

/** Gives `url` the port under which its host is among `localUrls`, and HTTPS if the host serves only that. */
export function withLocalPort(url: string, localUrls: readonly string[]): string {
  const [, scheme, host, rest = ''] = /^(https?):\/\/([^/:]+)(\/.*)?$/.exec(url) ?? [];
  const find = (origin: string): string | undefined =>
    localUrls.find((local) => local === origin || local.startsWith(`${origin}:`));
  const local = host && (find(`${scheme}://${host}`) ?? find(`https://${host}`));
  return local ? `${local}${rest}` : url;
}
