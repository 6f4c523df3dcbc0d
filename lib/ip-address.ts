/**
 * Parses and formats IP addresses and ranges. Every address is represented as a bigint, and all IPv4
 * addresses have larger values than all IPv6 addresses. Ranges of different families therefore never overlap,
 * and can be compared without checking their family.
 */
import { isIP } from 'node:net';

export type Family = 4 | 6;

/** The Kubernetes names of the IP families. */
export type FamilyName = 'IPv4' | 'IPv6';

export const familyNames: Readonly<Record<Family, FamilyName>> = { 4: 'IPv4', 6: 'IPv6' };

const addressBits: Readonly<Record<Family, number>> = { 4: 32, 6: 128 };

/**
 * IPv6 and IPv4 addresses are stored as bigints on one number line. An IPv6 address is its own 128-bit value.
 * An IPv4 address is its 32-bit value plus this offset. The offset leaves a gap between the two families, so
 * that code that merges adjacent ranges never joins an IPv6 range with an IPv4 range.
 */
const firstIpv4 = 1n << 129n;

/** Returns whether `text` is an address of the given family. Accepts IPv6 zones, as in `fe80::1%eth0`. */
export function isIpAddress(text: string, family: Family): boolean {
  return isIP(text) === family;
}

/** Returns the IP family, or undefined if `text` is not an IP address or has a zone (`%eth0`). */
export function familyOf(text: string): Family | undefined {
  const family = text.includes('%') ? 0 : isIP(text);
  return family === 0 ? undefined : (family as Family);
}

/** Returns whether `host` is `localhost` or a loopback address, with or without a port. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d+)?$|^::1$/.test(host);
}

/** Formats a host for use in a URL, with brackets around an IPv6 address. */
export function urlHost(host: string): string {
  return isIP(host) === 6 ? `[${host}]` : host;
}

/** Returns the host of a URL without the brackets around an IPv6 address. */
export function bareHost(host: string): string {
  return host.replace(/^\[|\]$/g, '');
}

/** Joins a host and port: `10.0.0.1:80` or `[fd00::1]:80`. */
export function hostAndPort(host: string, port: number | string): string {
  return `${urlHost(host)}:${port}`;
}

function addressNumber(text: string): bigint | undefined {
  const family = familyOf(text);
  if (family === undefined) return undefined;
  return family === 4 ? firstIpv4 + BigInt(ipv4Number(text)) : ipv6Number(text);
}

function ipv4Number(text: string): number {
  return text.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
}

function ipv6Number(text: string): bigint {
  // The last two groups of an IPv6 address may be written as an IPv4 address, as in `::ffff:10.0.0.1`.
  const plain = text.replace(/[\d.]+\.\d+$/, (end) => {
    const number = ipv4Number(end);
    return `${Math.floor(number / 65_536).toString(16)}:${(number % 65_536).toString(16)}`;
  });
  const [before, after] = plain.split('::').map((part) => part.split(':').filter(Boolean));
  const [first, last] = [before ?? [], after ?? []];
  const zeros = Array.from({ length: 8 - first.length - last.length }, () => '0');
  return [...first, ...zeros, ...last].reduce((sum, group) => (sum << 16n) + BigInt(`0x${group}`), 0n);
}

/** Formats an address number in canonical form (RFC 5952). */
export function addressText(number: bigint): string {
  if (number >= firstIpv4) {
    const plain = Number(number - firstIpv4);
    return [24, 16, 8, 0].map((shift) => Math.floor(plain / 2 ** shift) % 256).join('.');
  }
  const groups = Array.from({ length: 8 }, (_, at) =>
    ((number >> BigInt(16 * (7 - at))) & 0xffffn).toString(16),
  );
  return new URL(`http://[${groups.join(':')}]`).hostname.slice(1, -1);
}

/** Returns the canonical form of an IP address. Other text is returned unchanged. */
export function canonicalAddress(text: string): string {
  const number = text.includes(':') ? addressNumber(text) : undefined;
  return number === undefined ? text : addressText(number);
}

/** A range of `size` consecutive addresses of one family, starting at `base`. */
export interface AddressRange {
  base: bigint;
  size: bigint;
}

export function rangeFamily({ base }: AddressRange): Family {
  return base >= firstIpv4 ? 4 : 6;
}

/** Parses a CIDR such as `10.96.0.0/16` or `fd96::/112`. Throws if it is invalid or has host bits set. */
export function parseRange(cidr: string): AddressRange {
  const range = networkOf(cidr);
  if (range && addressNumber(cidr.split('/')[0] ?? '') === range.base) return range;
  throw new Error(
    `${JSON.stringify(cidr)} is not a valid CIDR; expected a range such as 10.96.0.0/16 or fd96::/112`,
  );
}

/**
 * Parses a comma-separated list with at most one CIDR per IP family, such as `10.96.0.0/16,fd96::/112`. The
 * first CIDR determines the default family. Throws if the text is invalid.
 */
export function parseRanges(text: string): AddressRange[] {
  const ranges = text.split(',').map((each) => parseRange(each.trim()));
  if (new Set(ranges.map(rangeFamily)).size === ranges.length) return ranges;
  throw new Error(
    `${JSON.stringify(text)} has two CIDRs of the same IP family; specify at most one IPv4 and one IPv6 CIDR`,
  );
}

/**
 * Parses CIDR notation and ignores the host bits. For example, `10.0.0.7/24` gives the range 10.0.0.0/24.
 * Returns undefined if the text is invalid.
 */
export function networkOf(text: string): AddressRange | undefined {
  const [, address = '', bits = ''] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? [];
  const [number, family] = [addressNumber(address), familyOf(address)];
  if (number === undefined || family === undefined || Number(bits) > addressBits[family]) return undefined;
  const size = 1n << BigInt(addressBits[family] - Number(bits));
  return { base: number - (number % size), size };
}

/** Returns the range that contains only `address`, or undefined if the address is invalid. */
export function rangeOfAddress(address: string): AddressRange | undefined {
  const base = addressNumber(address);
  return base === undefined ? undefined : { base, size: 1n };
}

/**
 * Returns whether `text` is a CIDR of either family, such as `10.0.0.7/8` or `2001:db8::/64`. Host bits may
 * be set.
 */
export function isNetwork(text: string): boolean {
  return networkOf(text) !== undefined;
}

/** Returns the prefix length of a CIDR-aligned range. */
export function rangeBits(range: AddressRange): number {
  return addressBits[rangeFamily(range)] - (range.size.toString(2).length - 1);
}

/** Formats a range in CIDR notation; the inverse of `parseRange`. */
export function rangeText(range: AddressRange): string {
  return `${addressText(range.base)}/${rangeBits(range)}`;
}

/** Formats a range as a single address (`10.0.0.1`) or as first and last address (`10.0.0.1-10.0.0.9`). */
export function spanText({ base, size }: AddressRange): string {
  return size === 1n ? addressText(base) : `${addressText(base)}-${addressText(base + size - 1n)}`;
}

export function isInRange({ base, size }: AddressRange, address: string): boolean {
  const number = addressNumber(address);
  return number !== undefined && number >= base && number < base + size;
}

export function overlap(left: AddressRange, right: AddressRange): boolean {
  return left.base < right.base + right.size && right.base < left.base + left.size;
}
