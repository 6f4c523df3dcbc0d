/** Reads the `ports` and `expose` of a service, in the short and the long syntax. */
import { isIP } from 'node:net';
import type { Value } from './value.ts';

const protocols = ['tcp', 'udp', 'sctp'] as const;

export interface Port {
  at: Value;
  target: number;
  /** Unset if any port will do. If the file gives a range to choose from, this is the first port of the range. */
  published: number | undefined;
  hostIp: string | undefined;
  protocol: (typeof protocols)[number];
  appProtocol?: string | undefined;
}

export function readPorts(list: Value | undefined): Port[] {
  const ports = (list?.list() ?? []).flatMap((at) => (at.isText ? shortPorts(at) : longPorts(at)));
  const keyOf = ({ hostIp, published, target, protocol }: Port): string =>
    [hostIp, published, target, protocol].join();
  return [...new Map(ports.map((port) => [keyOf(port), port])).values()];
}

function shortPorts(at: Value): Port[] {
  const [mapping = '', protocol] = at.text().split(/\/(.*)/s);
  const parts = mapping.split(':');
  const target = parts.pop() ?? '';
  const published = parts.pop();
  return portsOf(at, { target, published, protocol, hostIp: parts.join(':').replace(/^\[(.*)\]$/, '$1') });
}

function longPorts(at: Value): Port[] {
  const fields = at.fields(['target', 'published', 'host_ip', 'protocol', 'app_protocol', 'name', 'mode']);
  if (!fields.target) throw at.error('target is missing');
  return portsOf(at, {
    target: fields.target.text(),
    published: fields.published?.text(),
    protocol: fields.protocol?.text(),
    hostIp: fields.host_ip?.text(),
  }).map((port) => ({ ...port, appProtocol: fields.app_protocol?.text() }));
}

type WrittenPort = { target: string } & Record<'published' | 'protocol' | 'hostIp', string | undefined>;

function portsOf(at: Value, written: WrittenPort): Port[] {
  const hostIp = written.hostIp || undefined;
  if (hostIp && !isIP(hostIp)) throw at.error(`${JSON.stringify(hostIp)} is not an IP address`);
  const protocol = at.with(written.protocol?.toLowerCase() ?? 'tcp').oneOf(protocols);
  const targets = rangeOf(at, written.target);
  const published = written.published && written.published !== '0' ? rangeOf(at, written.published) : [];
  if (targets.length > 1 && published.length > 0 && published.length !== targets.length)
    throw at.error(`the ranges ${written.published} and ${written.target} differ in length`);
  return targets.map((target, index) => ({ at, target, published: published[index], hostIp, protocol }));
}

function rangeOf(at: Value, text: string): number[] {
  const [first = 0, last = first] = /^\d+(-\d+)?$/.test(text) ? text.split('-').map(Number) : [];
  if (first < 1 || last < first || last > 65_535)
    throw at.error(
      `expected a port from 1 to 65535 or a range, as in "8080:80", got ${JSON.stringify(text)}`,
    );
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}
