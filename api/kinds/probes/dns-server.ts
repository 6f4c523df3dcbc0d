/** Parses a Probe's `spec.dns.server`: an IP address with an optional port. */
import { isIP } from 'node:net';

/**
 * Parses `10.0.0.2`, `10.0.0.2:5353`, `fd12::2` or `[fd12::2]:5353`. Returns undefined for any other format.
 */
export function parseDnsServer(text: string): { address: string; port: number } | undefined {
  if (isIP(text) !== 0) return { address: text, port: 53 };
  const [, inBrackets, bare, digits = '53'] = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const address = inBrackets ?? bare ?? '';
  const port = Number(digits);
  const isAddress = isIP(address) === (inBrackets === undefined ? 4 : 6);
  return isAddress && port > 0 && port <= 65_535 ? { address, port } : undefined;
}
