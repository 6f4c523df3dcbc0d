/** Kubernetes' CEL libraries of URLs, IP addresses and ranges. */
import { BlockList } from 'node:net';
import type { Environment } from '@marcbachmann/cel-js';
import { addressText, bareHost, canonicalAddress, familyOf, networkOf } from '../../../lib/ip-address.ts';

/** A URL as Go's url.ParseRequestURI accepts it: an absolute URL or an absolute path. */
class Url {
  readonly text: URL;
  readonly isAbsolute: boolean;

  constructor(text: string) {
    this.isAbsolute = !text.startsWith('/');
    if (!Url.isUrl(text)) throw new Error(`URL parse error: ${JSON.stringify(text)}`);
    this.text = new URL(text, 'http://none');
  }

  static isUrl(text: string): boolean {
    return /^(\/|[a-z][a-z\d+.-]*:)/i.test(text) && URL.canParse(text, 'http://none');
  }

  part(name: 'protocol' | 'host' | 'hostname' | 'port'): string {
    return this.isAbsolute ? this.text[name] : '';
  }
}

export function urls(environment: Environment): void {
  environment
    .registerType('Url', { ctor: Url, fields: {} })
    .registerFunction('url(string): Url', (text: string) => new Url(text))
    .registerFunction('isURL(string): bool', (text: string) => Url.isUrl(text))
    .registerFunction('Url.getScheme(): string', (url: Url) => url.part('protocol').slice(0, -1))
    .registerFunction('Url.getHost(): string', (url: Url) => url.part('host'))
    .registerFunction('Url.getHostname(): string', (url: Url) => bareHost(url.part('hostname')))
    .registerFunction('Url.getPort(): string', (url: Url) => url.part('port'))
    .registerFunction('Url.getQuery(): map', ({ text }: Url) => {
      const query = Object.create(null) as Record<string, string[]>;
      for (const name of text.searchParams.keys()) query[name] = text.searchParams.getAll(name);
      return query;
    })
    .registerOperator('Url == Url', (left: Url, right: Url) => left.text.href === right.text.href)
    .registerFunction('Url.getEscapedPath(): string', ({ text }: Url) => text.pathname);
}

/** The receiver of `ip.isCanonical`. */
class IpFunctions {}

class Ip {
  /** The address in its canonical form. */
  readonly text: string;
  readonly family: 4 | 6;

  constructor(text: string) {
    const family = familyOf(text);
    if (family === undefined) throw new Error(`IP Address ${JSON.stringify(text)} parse error`);
    this.text = canonicalAddress(text);
    this.family = family;
    if (/^::ffff:[^:]+:[^:]+$/.test(this.text))
      throw new Error(`IPv4-mapped IPv6 address ${JSON.stringify(text)} is not allowed`);
  }
}

class Cidr {
  readonly address: Ip;
  readonly bits: number;
  readonly #range = new BlockList();

  constructor(text: string) {
    const [, address = '', bits = ''] = /^([^/]{1,45})\/(\d{1,3})$/.exec(text) ?? [];
    this.address = new Ip(address);
    this.bits = Number(bits);
    if (this.bits > (this.address.family === 4 ? 32 : 128))
      throw new Error(`CIDR ${JSON.stringify(text)} parse error`);
    this.#range.addSubnet(address, this.bits, `ipv${this.address.family}`);
  }

  get text(): string {
    return `${this.address.text}/${this.bits}`;
  }

  masked(): Cidr {
    return new Cidr(`${addressText(networkOf(this.text)!.base)}/${this.bits}`);
  }

  contains({ text, family }: Ip): boolean {
    return family === this.address.family && this.#range.check(text, `ipv${family}`);
  }

  containsRange({ address, bits }: Cidr): boolean {
    return bits >= this.bits && this.contains(address);
  }
}

export function addresses(environment: Environment): void {
  environment
    .registerType('Ip', { ctor: Ip, fields: {} })
    .registerType('Cidr', { ctor: Cidr, fields: {} })
    .registerFunction('ip(string): Ip', (text: string) => new Ip(text))
    .registerFunction('isIP(string): bool', (text: string) => canConstruct(() => new Ip(text)))
    .registerType('IpFunctions', { ctor: IpFunctions, fields: {} })
    .registerConstant('ip', 'IpFunctions', new IpFunctions())
    .registerFunction(
      'IpFunctions.isCanonical(string): bool',
      (_ip: IpFunctions, text: string) => new Ip(text).text === text,
    )
    .registerOperator('Ip == Ip', (left: Ip, right: Ip) => left.text === right.text)
    .registerOperator('Cidr == Cidr', (left: Cidr, right: Cidr) => left.text === right.text)
    .registerFunction('Cidr.masked(): Cidr', (cidr: Cidr) => cidr.masked())
    .registerFunction('Ip.family(): int', ({ family }: Ip) => BigInt(family))
    .registerFunction('Ip.isLoopback(): bool', (ip: Ip) => isOf(loopback, ip))
    .registerFunction('Ip.isUnspecified(): bool', (ip: Ip) => isOf(unspecified, ip))
    .registerFunction('Ip.isLinkLocalMulticast(): bool', (ip: Ip) => isOf(linkLocalMulticast, ip))
    .registerFunction('Ip.isLinkLocalUnicast(): bool', (ip: Ip) => isOf(linkLocalUnicast, ip))
    .registerFunction(
      'Ip.isGlobalUnicast(): bool',
      (ip: Ip) =>
        ![unspecified, loopback, multicast, linkLocalUnicast, broadcast].some((ranges) => isOf(ranges, ip)),
    )
    .registerFunction('string(Ip): string', ({ text }: Ip) => text)
    .registerFunction('cidr(string): Cidr', (text: string) => new Cidr(text))
    .registerFunction('isCIDR(string): bool', (text: string) => canConstruct(() => new Cidr(text)))
    .registerFunction('Cidr.containsIP(string): bool', (cidr: Cidr, text: string) =>
      cidr.contains(new Ip(text)),
    )
    .registerFunction('Cidr.containsIP(Ip): bool', (cidr: Cidr, ip: Ip) => cidr.contains(ip))
    .registerFunction('Cidr.containsCIDR(string): bool', (cidr: Cidr, text: string) =>
      cidr.containsRange(new Cidr(text)),
    )
    .registerFunction('Cidr.containsCIDR(Cidr): bool', (cidr: Cidr, other: Cidr) => cidr.containsRange(other))
    .registerFunction('string(Cidr): string', ({ text }: Cidr) => text)
    .registerFunction('Cidr.ip(): Ip', ({ address }: Cidr) => address)
    .registerFunction('Cidr.prefixLength(): int', ({ bits }: Cidr) => BigInt(bits));
}

/** The IPv4 and IPv6 address ranges that Go's net/netip uses to classify addresses. */
const unspecified = ['0.0.0.0/32', '::/128'];
const loopback = ['127.0.0.0/8', '::1/128'];
const multicast = ['224.0.0.0/4', 'ff00::/8'];
const linkLocalMulticast = ['224.0.0.0/24', 'ff02::/16'];
const linkLocalUnicast = ['169.254.0.0/16', 'fe80::/10'];
const broadcast = ['255.255.255.255/32'];

function isOf(ranges: readonly string[], ip: Ip): boolean {
  return ranges.some((range) => new Cidr(range).contains(ip));
}

function canConstruct(make: () => unknown): boolean {
  try {
    make();
    return true;
  } catch {
    return false;
  }
}
