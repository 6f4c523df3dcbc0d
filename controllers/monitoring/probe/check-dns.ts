/** The DNS check of a Probe: looks up a name, optionally on a specific DNS server. */
import { Resolver } from 'node:dns/promises';
import { isIP } from 'node:net';
import { parseDnsServer } from '../../../api/kinds/probes/dns-server.ts';
import type { Probe } from '../../../api/kinds/resources.ts';
import type { Outgoing } from '../../toolkit/outgoing/outgoing.ts';

/** Performs a Probe's DNS lookup. Returns an error message if the check fails, or undefined if it passes. */
export async function checkDns(
  { name, type, answer, server }: NonNullable<Probe['spec']['dns']>,
  { outgoing, signal }: { outgoing: Outgoing; signal: AbortSignal },
): Promise<string | undefined> {
  const resolver = new Resolver({ tries: 1 });
  if (server !== undefined) {
    const known = parseDnsServer(server);
    if (!known) return `DNS server ${JSON.stringify(server)} is not a valid IP address`;
    const { address, port } = known;
    outgoing.targetOf(address, port);
    resolver.setServers([isIP(address) === 6 ? `[${address}]:${port}` : `${address}:${port}`]);
  }
  const cancel = (): void => resolver.cancel();
  signal.addEventListener('abort', cancel, { once: true });
  try {
    const found: unknown = await resolver.resolve(name, type);
    const texts = (Array.isArray(found) ? found : [found]).map(formatRecord);
    if (answer === undefined || texts.includes(answer)) return undefined;
    return `the DNS lookup returned ${texts.slice(0, 5).join(', ')}, expected ${answer}`;
  } finally {
    signal.removeEventListener('abort', cancel);
  }
}

/**
 * Formats a DNS record as in a zone file, without the trailing dot: `10 mail.example.com`, `0 5 80
 * web.example.com`.
 */
function formatRecord(record: unknown): string {
  if (typeof record === 'string') return record;
  // The resolver returns a TXT record as an array of chunks, each of up to 255 bytes.
  if (Array.isArray(record)) return record.join('');
  const { priority, weight, port, exchange, name } = record as Record<string, string | number | undefined>;
  return [priority, weight, port, exchange ?? name].filter((part) => part !== undefined).join(' ');
}
