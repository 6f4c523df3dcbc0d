/**
 * IP addresses and ranges of them, as text and as numbers. Both families stand on one line of numbers, IPv4 far behind IPv6: what
 * compares ranges need not ask which they are of, and no range of one family ever meets one of the other.
 */
import { isIP } from 'node:net';

export type Family = 4 | 6;

/** As Kubernetes calls them. */
export type FamilyName = 'IPv4' | 'IPv6';

export const familyNames: Readonly<Record<Family, FamilyName>> = { 4: 'IPv4', 6: 'IPv6' };

const addressBits: Readonly<Record<Family, number>> = { 4: 32, 6: 128 };

/** Of 0.0.0.0. Room is left behind the last IPv6 address, so that the families do not even touch. */
const firstIpv4 = 1n << 129n;

/** Also with the zone of a link, `fe80::1%eth0`. */
export function isIpAddress(text: string, family: Family): boolean {
  return isIP(text) === family;
}

/** Undefined for what is no address that means the same on every machine. */
export function familyOf(text: string): Family | undefined {
  const family = text.includes('%') ? 0 : isIP(text);
  return family === 0 ? undefined : (family as Family);
}

/** Whether only this machine is there: a name or address, also with a port as in URLs. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d+)?$|^::1$/.test(host);
}

/** The host of a URL: an IPv6 address stands in brackets there. */
export function urlHost(host: string): string {
  return isIP(host) === 6 ? `[${host}]` : host;
}

/** `10.0.0.1:80`, `[fd00::1]:80` */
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
  // The last two groups may be written as an IPv4 address.
  const plain = text.replace(/[\d.]+\.\d+$/, (end) => {
    const number = ipv4Number(end);
    return `${Math.floor(number / 65_536).toString(16)}:${(number % 65_536).toString(16)}`;
  });
  const [before, after] = plain.split('::').map((part) => part.split(':').filter(Boolean));
  const [first, last] = [before ?? [], after ?? []];
  const zeros = Array.from({ length: 8 - first.length - last.length }, () => '0');
  return [...first, ...zeros, ...last].reduce((sum, group) => (sum << 16n) + BigInt(`0x${group}`), 0n);
}

/** In the one form that an address has when programs write it (RFC 5952). */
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

/** The same for each way to write one address; what is none stays as it is. */
export function canonicalAddress(text: string): string {
  const number = text.includes(':') ? addressNumber(text) : undefined;
  return number === undefined ? text : addressText(number);
}

/** `size` addresses from `base` on, all of one family. */
export interface AddressRange {
  base: bigint;
  size: bigint;
}

export function rangeFamily({ base }: AddressRange): Family {
  return base >= firstIpv4 ? 4 : 6;
}

/** `10.96.0.0/16`, `fd96::/112`. Throws for invalid text. */
export function parseRange(cidr: string): AddressRange {
  const range = networkOf(cidr);
  if (range && addressNumber(cidr.split('/')[0] ?? '') === range.base) return range;
  throw new Error(`${JSON.stringify(cidr)} is not a range of addresses such as 10.96.0.0/16 or fd96::/112`);
}

/** `10.96.0.0/16`, or one of each family, `10.96.0.0/16,fd96::/112`; the first is that of who asks for no family. Throws for invalid text. */
export function parseRanges(text: string): AddressRange[] {
  const ranges = text.split(',').map((each) => parseRange(each.trim()));
  if (new Set(ranges.map(rangeFamily)).size === ranges.length) return ranges;
  throw new Error(`${JSON.stringify(text)} has two ranges of one family`);
}

/** The range that an address is in: `10.0.0.7/24` is in 10.0.0.0/24. Undefined for what is no address with a number of bits. */
export function networkOf(text: string): AddressRange | undefined {
  const [, address = '', bits = ''] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? [];
  const [number, family] = [addressNumber(address), familyOf(address)];
  if (number === undefined || family === undefined || Number(bits) > addressBits[family]) return undefined;
  const size = 1n << BigInt(addressBits[family] - Number(bits));
  return { base: number - (number % size), size };
}

/** That address alone. */
export function rangeOfAddress(address: string): AddressRange | undefined {
  const base = addressNumber(address);
  return base === undefined ? undefined : { base, size: 1n };
}

/** Whether it is a range of either family, such as `10.0.0.7/8` or `2001:db8::/64`. */
export function isNetwork(text: string): boolean {
  return networkOf(text) !== undefined;
}

/** How many leading bits the addresses of a range share, of those that `parseRange` reads. */
export function rangeBits(range: AddressRange): number {
  return addressBits[rangeFamily(range)] - (range.size.toString(2).length - 1);
}

/** As `parseRange` reads it. */
export function rangeText(range: AddressRange): string {
  return `${addressText(range.base)}/${rangeBits(range)}`;
}

/** `10.0.0.1`, `10.0.0.1-10.0.0.9` */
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
