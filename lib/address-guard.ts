/**
 * Protects against server-side request forgery. A request that is made on behalf of a tenant must not reach
 * these addresses:
 * - Loopback addresses.
 * - Link-local addresses, where cloud metadata services listen.
 * - Additional addresses that the caller lists, such as those of the cluster's machines.
 *
 * The check uses the resolved address, so a DNS name cannot bypass it.
 */
import { type LookupAddress, lookup } from 'node:dns';
import { BlockList, isIP, type LookupFunction } from 'node:net';
import { bareHost } from './ip-address.ts';

const refusedRanges = [
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/4',
  '240.0.0.0/4',
  'fe80::/10',
  'ff00::/8',
  // Addresses in these IPv6 ranges embed an IPv4 address, to which a router may forward the traffic. `::/96`
  // also contains the loopback address `::1`.
  '::/96',
  '::ffff:0:0:0/96',
  '64:ff9b:1::/48',
  '2001::/32',
  '2002::/16',
  // Cloud metadata services outside the link-local range: Alibaba, Azure, Oracle, Amazon and Google.
  '100.100.100.200/32',
  '168.63.129.16/32',
  '192.0.0.192/32',
  'fd00:c1::a9fe:a9fe/128',
  'fd00:ec2::/32',
  'fd20:ce::254/128',
];

export type Lookup = (host: string) => Promise<readonly LookupAddress[]>;

export interface AddressGuardOptions {
  /** Ranges that are always allowed, even if otherwise blocked. Create them with `addressRanges`. */
  allowed?: BlockList | undefined;
  /**
   * Returns addresses to block in addition to the built-in ranges, such as the addresses of the cluster's
   * machines.
   */
  own?: () => Iterable<string>;
  /**
   * An optional callback that can allow requests to an address that the `own` option above would block. For
   * example, a node's address can be allowed when the request goes to the ingress proxy's public port. The
   * callback cannot unblock the built-in ranges.
   */
  isOffered?: (address: string) => boolean;
  /**
   * For an address that is otherwise allowed, returns why it forwards connections to a blocked one, or
   * undefined if it does not. The ranges in `allowed` are exempt.
   */
  problemBehind?: (address: string) => string | undefined;
  /** The DNS resolver. Defaults to the system's resolver. */
  lookup?: Lookup;
}

export class AddressGuard {
  static readonly #refused = addressRanges(refusedRanges.join(','));
  readonly #allowed: BlockList;
  readonly #own: () => Iterable<string>;
  readonly #isOffered: (address: string) => boolean;
  readonly #problemBehind: (address: string) => string | undefined;
  readonly #lookup: Lookup;

  constructor({
    allowed = new BlockList(),
    own = () => [],
    isOffered = () => false,
    problemBehind = () => undefined,
    lookup = systemLookup,
  }: AddressGuardOptions = {}) {
    this.#allowed = allowed;
    this.#own = own;
    this.#isOffered = isOffered;
    this.#problemBehind = problemBehind;
    this.#lookup = lookup;
  }

  /** Returns the reason that the address is blocked, or undefined if it is allowed. */
  problemOf(address: string): string | undefined {
    const plain = plainAddress(address);
    const family = isIP(plain) === 6 ? 'ipv6' : 'ipv4';
    if (this.#allowed.check(plain, family)) return undefined;
    if (AddressGuard.#refused.check(plain, family))
      return `${plain} is a loopback, link-local, cloud metadata or other reserved address`;
    const isOwn = [...this.#own()].some((own) => plainAddress(own) === plain);
    if (!isOwn || this.#isOffered(plain)) return this.#problemBehind(plain);
    return `${plain} is the address of a machine in the cluster, or is blocked by a network policy`;
  }

  /**
   * Throws if `host` is a blocked IP literal. This check is needed because Node.js does not call `lookup` for
   * IP literals.
   */
  check(host: string): void {
    const address = bareHost(host);
    const problem = isIP(address) === 0 ? undefined : this.problemOf(address);
    if (problem) throw new Error(`destination not allowed: ${problem}`);
  }

  /** A `lookup` option for `connect` and `request` that returns only allowed addresses. */
  readonly lookup: LookupFunction = (host, options, callback) => {
    this.#lookup(host).then(
      (found) => {
        const wanted = found.filter(({ family }) => !options.family || options.family === family);
        const problems = wanted.map(({ address }) => this.problemOf(address));
        const open = wanted.filter((_, at) => problems[at] === undefined);
        const [first] = open;
        if (!first)
          callback(new Error(`destination not allowed: ${problems[0] ?? `${host} has no address`}`), []);
        else if (options.all) callback(null, open);
        else callback(null, first.address, first.family);
      },
      (error: NodeJS.ErrnoException) => callback(error, []),
    );
  };
}

const systemLookup: Lookup = (host) =>
  new Promise((resolve, reject) => {
    lookup(host, { all: true }, (error, addresses) => (error ? reject(error) : resolve(addresses)));
  });

/** Returns the canonical form of an address, converting IPv4-mapped and NAT64 addresses to IPv4. */
function plainAddress(address: string): string {
  if (isIP(address) !== 6) return address;
  const canonical = new URL(`http://[${address.replace(/%.*$/, '')}]`).hostname.slice(1, -1);
  const [, high, low] = /^(?:::ffff:|64:ff9b::)([0-9a-f]{1,4}):([0-9a-f]{1,4})$/.exec(canonical) ?? [];
  if (high === undefined || low === undefined) return canonical;
  const [upper, lower] = [Number.parseInt(high, 16), Number.parseInt(low, 16)];
  return [upper >> 8, upper & 255, lower >> 8, lower & 255].join('.');
}

/**
 * Parses a comma-separated list of CIDRs and addresses, such as `10.0.0.0/8,::1`. Throws if an item is
 * invalid.
 */
export function addressRanges(text: string): BlockList {
  const ranges = new BlockList();
  for (const range of text.split(',').map((each) => each.trim())) {
    const [, address = '', bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(range) ?? [];
    const family = isIP(address);
    const prefix = bits === undefined ? (family === 4 ? 32 : 128) : Number(bits);
    if (family === 0 || prefix > (family === 4 ? 32 : 128))
      throw new Error(
        `${JSON.stringify(range)} is not a valid CIDR or IP address; expected a value such as 10.0.0.0/8 or ::1`,
      );
    ranges.addSubnet(address, prefix, family === 4 ? 'ipv4' : 'ipv6');
  }
  return ranges;
}
