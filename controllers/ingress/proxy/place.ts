/** Where the parts of a proxy meet: its files, its sockets, and what it listens on. */
import { createHash } from 'node:crypto';
import { isIPv6 } from 'node:net';

/** Where HAProxy and this program meet, and where it listens. */
export interface Place {
  directory: string;
  /** As HAProxy takes it: `:80`. */
  listen: { http: string; https: string; metrics: string };
  /** What it listens on at all addresses, it does by IPv6 too. */
  hasIpv6?: boolean;
  /** Who its workers are, where it is started as root. */
  user?: number;
}

/**
 * In a task: both of its containers have the directory. A machine may have an IPv6 address that the cluster was not told of, and that no
 * firewall was made for: nothing is offered there.
 */
export const taskPlace = (environment: NodeJS.ProcessEnv): Place => ({
  directory: '/run/ingress',
  listen: { http: ':80', https: ':443', metrics: ':8404' },
  hasIpv6: ['GANTRY_NODE_ADDRESS', 'GANTRY_NODE_SECOND_ADDRESS'].some((name) =>
    isIPv6(environment[name] ?? ''),
  ),
  user: 65534,
});

/** Lines `bind`. Each family has a socket of its own, so that clients of IPv4 are known by addresses of IPv4. */
export function binds({ hasIpv6 }: Pick<Place, 'hasIpv6'>, address: string, options = ''): string {
  const all = hasIpv6 && /^:\d+$/.test(address) ? [address, `::${address} v6only`] : [address];
  return all.map((each) => `  bind ${each} ${options}`.trimEnd()).join('\n');
}

/** Its files and sockets. */
export const pathsIn = ({ directory }: Pick<Place, 'directory'>) => ({
  configuration: `${directory}/haproxy.cfg`,
  hosts: `${directory}/hosts.map`,
  exact: `${directory}/exact.map`,
  prefixes: `${directory}/prefixes.map`,
  challenges: `${directory}/challenges.map`,
  plans: `${directory}/plans.map`,
  script: `${directory}/plans.lua`,
  certificates: `${directory}/certificates.list`,
  ownCertificate: `${directory}/self-signed.pem`,
  serviceAuthority: `${directory}/services.crt`,
  certificateOf: (secret: string): string => `${directory}/${fileNameOf(secret)}.pem`,
  master: `${directory}/master.sock`,
  worker: `${directory}/worker.sock`,
  socketOf: (frontend: string): string => `${directory}/${frontend}.sock`,
});

export type Paths = ReturnType<typeof pathsIn>;

/** To be recognised in HAProxy's log; names of Secrets may be longer than those of files. */
function fileNameOf(secret: string): string {
  const digest = createHash('sha256').update(secret).digest('hex').slice(0, 16);
  return `${secret.replace('/', '_').slice(0, 200)}_${digest}`;
}
