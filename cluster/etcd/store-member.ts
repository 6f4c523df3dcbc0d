/**
 * The etcd member of one server: what it is started with. Pure.
 *
 * Its files are `ca.crt`, `member.crt` and `member.key` in one directory, of an authority that is for the store alone: whoever
 * has a certificate of it can read and write everything. The certificate is for the member's address and 127.0.0.1, as a
 * server and as a client.
 */

import { join } from 'node:path';
import { parseStoreAddress } from '../../api/store/open-store.ts';
import { hostAndPort } from '../../lib/ip-address.ts';

export interface StoreMember {
  /** That of its machine. */
  name: string;
  address: string;
  /** Default 2379 and 2380. */
  clientPort?: number;
  peerPort?: number;
}

export interface MemberSetting {
  /** Where it keeps its data. */
  directory: string;
  /** Where its certificates are. */
  pki: string;
  /**
   * As `addMember` gives it, for a member that joins others; absent for the first one. Only what a member without data is
   * started with counts.
   */
  joining?: string | undefined;
  /** Removes all other members and keeps the data. For one start only. */
  forceNewCluster?: boolean;
}

export const peerUrl = ({ address, peerPort = 2380 }: StoreMember): string =>
  `https://${hostAndPort(address, peerPort)}`;
export const clientEndpoint = ({ address, clientPort = 2379 }: Omit<StoreMember, 'name'>): string =>
  hostAndPort(address, clientPort);

/** The member of this machine, whatever its address is. */
export const localEndpoint = clientEndpoint({ address: '127.0.0.1' });

/** The host of a URL or of `host:port`, without the brackets of an IPv6 address. */
export function addressIn(place: string): string {
  return new URL(place.includes('://') ? place : `https://${place}`).hostname.replace(/^\[|\]$/g, '');
}

/** Of what `storeUrl` returns. */
export function endpointsInUrl(url: string): string[] {
  const address = parseStoreAddress(url);
  return address.type === 'etcd' ? address.endpoints : [];
}

/** For etcd 3.4 and newer. */
export function memberArgs(member: StoreMember, setting: MemberSetting): string[] {
  const { directory, pki, joining, forceNewCluster } = setting;
  const { name, clientPort = 2379 } = member;
  const flags = {
    name,
    'data-dir': directory,
    'listen-client-urls': [...new Set(['127.0.0.1', member.address])]
      .map((address) => `https://${hostAndPort(address, clientPort)}`)
      .join(','),
    'advertise-client-urls': `https://${clientEndpoint(member)}`,
    'listen-peer-urls': peerUrl(member),
    'initial-advertise-peer-urls': peerUrl(member),
    'initial-cluster': joining ?? `${name}=${peerUrl(member)}`,
    'initial-cluster-state': joining === undefined ? 'new' : 'existing',
    ...tlsFlags(pki),
    'quota-backend-bytes': String(4 * 1024 ** 3),
    'max-txn-ops': '10000',
    'log-level': 'warn',
    ...(forceNewCluster ? { 'force-new-cluster': 'true' } : {}),
  };
  return Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
}

/** The flags with which etcd requires a certificate from clients and peers, on its https URLs. */
export function tlsFlags(pki: string): Record<string, string> {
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

/** For `--store`: of these, the first is asked as long as it answers. */
export function storeUrl(members: readonly Omit<StoreMember, 'name'>[], pki: string): string {
  const query = new URLSearchParams({
    ca: join(pki, 'ca.crt'),
    cert: join(pki, 'member.crt'),
    key: join(pki, 'member.key'),
  });
  return `etcd://${members.map(clientEndpoint).join(',')}?${query}`;
}
