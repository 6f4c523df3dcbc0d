/**
 * Builds the command line and URLs of an etcd member that Gantry runs. Pure functions.
 *
 * The member uses `ca.crt`, `member.crt` and `member.key` from one directory. The CA is dedicated to etcd,
 * because any certificate that it signs grants full read and write access. The member certificate is valid
 * for the member's address and 127.0.0.1, for both server and client authentication.
 */

import { join } from 'node:path';
import { parseStoreAddress } from '../../api/store/open-store.ts';
import { bareHost, hostAndPort } from '../../lib/ip-address.ts';
import { etcdClientPort, etcdPeerPort } from '../default-ports.ts';

export interface StoreMember {
  /** The member name. On a server, this is the name of the machine. */
  name: string;
  address: string;
  /** The etcd client and peer ports. They default to 2379 and 2380. */
  clientPort?: number;
  peerPort?: number;
  /** Defaults to https. */
  peerScheme?: 'https' | 'http';
}

export interface MemberSetting {
  /** The etcd data directory. */
  directory: string;
  /** The directory that contains the member's certificates. */
  pki: string;
  /**
   * The `--initial-cluster` value returned by `addMember`. Unset for the first member. etcd uses the value
   * only when the member has no data yet.
   */
  joining?: string | undefined;
  /** The members that create the cluster together, and its unique token. Defaults to this member alone. */
  bootstrap?: { members: readonly StoreMember[]; token: string };
  /**
   * Whether to start etcd with `--force-new-cluster`, which removes all other members and keeps the data. Set
   * it for one start only.
   */
  forceNewCluster?: boolean;
}

export const peerUrl = ({ address, peerPort = etcdPeerPort, peerScheme = 'https' }: StoreMember): string =>
  `${peerScheme}://${hostAndPort(address, peerPort)}`;
export const clientEndpoint = ({ address, clientPort = etcdClientPort }: Omit<StoreMember, 'name'>): string =>
  hostAndPort(address, clientPort);

/** The loopback client endpoint of this machine's etcd member. */
export const localEndpoint = clientEndpoint({ address: '127.0.0.1' });

/** Returns the host of a URL or of `host:port`, without the brackets of an IPv6 address. */
export function addressIn(place: string): string {
  return bareHost(new URL(place.includes('://') ? place : `https://${place}`).hostname);
}

/** Returns the etcd endpoints in a URL built by `storeUrl`. */
export function endpointsInUrl(url: string): string[] {
  const address = parseStoreAddress(url);
  return address.type === 'etcd' ? address.endpoints : [];
}

/** Returns the etcd command-line arguments for a member. Requires etcd 3.4 or newer. */
export function memberArgs(member: StoreMember, setting: MemberSetting): string[] {
  const { directory, pki, joining, bootstrap, forceNewCluster } = setting;
  const { name, clientPort = etcdClientPort } = member;
  const initial = (bootstrap?.members ?? [member]).map((each) => `${each.name}=${peerUrl(each)}`).join(',');
  const flags = {
    name,
    'data-dir': directory,
    'listen-client-urls': [...new Set(['127.0.0.1', member.address])]
      .map((address) => `https://${hostAndPort(address, clientPort)}`)
      .join(','),
    'advertise-client-urls': `https://${clientEndpoint(member)}`,
    'listen-peer-urls': peerUrl(member),
    'initial-advertise-peer-urls': peerUrl(member),
    'initial-cluster': joining ?? initial,
    'initial-cluster-state': joining === undefined ? 'new' : 'existing',
    ...(bootstrap ? { 'initial-cluster-token': bootstrap.token } : {}),
    ...tlsFlags(pki),
    'quota-backend-bytes': String(4 * 1024 ** 3),
    // etcd keeps this many writes in memory. Before version 3.6, the default is ten times as many.
    'snapshot-count': '10000',
    'max-txn-ops': '10000',
    'log-level': 'warn',
    ...(forceNewCluster ? { 'force-new-cluster': 'true' } : {}),
  };
  return Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
}

/** Returns the flags that make etcd require certificates from clients and peers on its HTTPS URLs. */
function tlsFlags(pki: string): Record<string, string> {
  const file = (ending: string): string => join(pki, ending);
  return {
    'cert-file': file('member.crt'),
    'key-file': file('member.key'),
    'trusted-ca-file': file('ca.crt'),
    'client-cert-auth': 'true',
    'peer-cert-file': file('member.crt'),
    'peer-key-file': file('member.key'),
    'peer-trusted-ca-file': file('ca.crt'),
    'peer-client-cert-auth': 'true',
  };
}

/**
 * Returns the etcd URL for the API server's `--store` flag. The order of `members` matters: the API server
 * keeps using the first member until that member stops responding.
 */
export function storeUrl(members: readonly Omit<StoreMember, 'name'>[], pki: string): string {
  const query = new URLSearchParams({
    ca: join(pki, 'ca.crt'),
    cert: join(pki, 'member.crt'),
    key: join(pki, 'member.key'),
  });
  return `etcd://${members.map(clientEndpoint).join(',')}?${query}`;
}
