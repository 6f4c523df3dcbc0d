/**
 * Keeps calls that users of a namespace ask for away from what only the control plane and the machines can reach: loopback,
 * link-local addresses (where clouds hand out credentials), and what the caller names, such as the cluster's own machines.
 * Asked with the address that is connected to, so that no name leads around it.
 */
import { type LookupAddress, lookup } from 'node:dns';
import { BlockList, isIP, type LookupFunction } from 'node:net';

const refusedRanges = [
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/4',
  '240.0.0.0/4',
  'fe80::/10',
  'ff00::/8',
  // These hold an IPv4 address, which routers on the way may take out; `::1` is among the first.
  '::/96',
  '::ffff:0:0:0/96',
  '64:ff9b:1::/48',
  '2001::/32',
  '2002::/16',
  // Services of clouds that are not link-local: those of Alibaba, Azure, Oracle, Amazon and Google.
  '100.100.100.200/32',
  '168.63.129.16/32',
  '192.0.0.192/32',
  'fd00:c1::a9fe:a9fe/128',
  'fd00:ec2::/32',
  'fd20:ce::254/128',
];

export type Lookup = (host: string) => Promise<readonly LookupAddress[]>;

export interface AddressGuardOptions {
  /** As `addressRanges` reads them; these may be called all the same. */
  allowed?: BlockList | undefined;
  /** Further addresses that may not be called. */
  own?: () => Iterable<string>;
  /** Which of these may be called all the same. */
  isOffered?: (address: string) => boolean;
  /** Default: that of the system. */
  lookup?: Lookup;
}

export class AddressGuard {
  static readonly #refused = addressRanges(refusedRanges.join(','));
  readonly #allowed: BlockList;
  readonly #own: () => Iterable<string>;
  readonly #isOffered: (address: string) => boolean;
  readonly #lookup: Lookup;

  constructor({
    allowed = new BlockList(),
    own = () => [],
    isOffered = () => false,
    lookup = systemLookup,
  }: AddressGuardOptions = {}) {
    this.#allowed = allowed;
    this.#own = own;
    this.#isOffered = isOffered;
    this.#lookup = lookup;
  }

  /** Why the address may not be called; undefined: it may. */
  problemOf(address: string): string | undefined {
    const plain = plainAddress(address);
    const family = isIP(plain) === 6 ? 'ipv6' : 'ipv4';
    if (this.#allowed.check(plain, family)) return undefined;
    if (AddressGuard.#refused.check(plain, family))
      return `${plain} may lead to a machine itself, or to its cloud`;
    const isOwn = [...this.#own()].some((own) => plainAddress(own) === plain);
    if (!isOwn || this.#isOffered(plain)) return undefined;
    return `${plain} is a machine of the cluster, or closed by a network policy`;
  }

  /** Throws for a host that is an address, of which no `lookup` is asked. */
  check(host: string): void {
    const address = host.replace(/^\[|\]$/g, '');
    const problem = isIP(address) === 0 ? undefined : this.problemOf(address);
    if (problem) throw new Error(`may not be called: ${problem}`);
  }

  /** For `connect` and `request`: gives only addresses that may be called. */
  readonly lookup: LookupFunction = (host, options, callback) => {
    this.#lookup(host).then(
      (found) => {
        const wanted = found.filter(({ family }) => !options.family || options.family === family);
        const problems = wanted.map(({ address }) => this.problemOf(address));
        const open = wanted.filter((_, at) => problems[at] === undefined);
        const [first] = open;
        if (!first) callback(new Error(`may not be called: ${problems[0] ?? `${host} has no address`}`), []);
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

/** Of IPv6 addresses that stand for IPv4 ones (mapped, or by NAT64), these. */
function plainAddress(address: string): string {
  if (isIP(address) !== 6) return address;
  const canonical = new URL(`http://[${address.replace(/%.*$/, '')}]`).hostname.slice(1, -1);
  const [, high, low] = /^(?:::ffff:|64:ff9b::)([0-9a-f]{1,4}):([0-9a-f]{1,4})$/.exec(canonical) ?? [];
  if (high === undefined || low === undefined) return canonical;
  const [upper, lower] = [Number.parseInt(high, 16), Number.parseInt(low, 16)];
  return [upper >> 8, upper & 255, lower >> 8, lower & 255].join('.');
}

/** `10.0.0.0/8,::1`. Throws for invalid text. */
export function addressRanges(text: string): BlockList {
  const ranges = new BlockList();
  for (const range of text.split(',').map((each) => each.trim())) {
    const [, address = '', bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(range) ?? [];
    const family = isIP(address);
    const prefix = bits === undefined ? (family === 4 ? 32 : 128) : Number(bits);
    if (family === 0 || prefix > (family === 4 ? 32 : 128))
      throw new Error(`${JSON.stringify(range)} is no range of addresses such as 10.0.0.0/8 or ::1`);
    ranges.addSubnet(address, prefix, family === 4 ? 'ipv4' : 'ipv6');
  }
  return ranges;
}
