/** Parses the node's resolv.conf, and generates the resolv.conf file that each task gets. */
import type { DnsConfig } from '../../api/kinds/tasks/task-dns.ts';
import { kubernetesZone } from './zone.ts';

/** C library resolvers use at most three nameservers. */
const maxNameservers = 3;

export interface ResolvConf {
  nameservers: string[];
  search: string[];
  /** Resolver options, such as `ndots:5`. */
  options: string[];
}

/**
 * Parses a resolv.conf. The last `search` line wins, as in resolv.conf(5). systemd writes a search domain
 * that is only a dot. That domain is dropped, because it breaks lookups in musl.
 */
export function parseResolvConf(text: string): ResolvConf {
  const lines = text.split('\n').map((line) => line.trim().split(/\s+/));
  const search = lines.filter(([word]) => word === 'search' || word === 'domain').at(-1) ?? [];
  return {
    nameservers: lines
      .filter(([word, address]) => word === 'nameserver' && address)
      .map(([, address = '']) => address)
      .slice(0, maxNameservers),
    search: search
      .slice(1)
      .map((domain) => domain.replace(/\.$/, ''))
      .filter((domain) => domain !== ''),
    options: lines.filter(([word]) => word === 'options').flatMap(([, ...options]) => options),
  };
}

export function resolvConfText({ nameservers, search, options }: ResolvConf): string {
  return [
    ...nameservers.map((address) => `nameserver ${address}`),
    ...(search.length > 0 ? [`search ${search.join(' ')}`] : []),
    ...(options.length > 0 ? [`options ${options.join(' ')}`] : []),
    '',
  ].join('\n');
}

/** The cluster's DNS servers and its DNS domain. */
export interface TaskResolution {
  nameservers: string[];
  zone: string;
}

/**
 * The inputs for generating a task's resolv.conf according to its DNS policy. `resolution` describes the
 * cluster DNS, and is unset if the node has none.
 */
export interface ResolutionFacts {
  namespace: string;
  resolution?: TaskResolution | undefined;
  /** The node's own resolv.conf. */
  node: ResolvConf;
}

/**
 * Returns a task's resolv.conf. With the ClusterFirst policy, the search list lets the task resolve short
 * names such as `web`, `web.ns` and `web.ns.svc`. The search domains end in cluster.local, not in the
 * cluster's own name, because the cluster's name may also be a public domain. For example, in a cluster named
 * `dev`, a lookup of `example.com` must not resolve to `example.com.dev`.
 */
export function taskResolvConf(
  { dnsPolicy = 'ClusterFirst', dnsConfig = {} }: { dnsPolicy?: string; dnsConfig?: DnsConfig },
  { namespace, resolution, node }: ResolutionFacts,
): ResolvConf {
  if (dnsPolicy === 'None') return withConfig({ nameservers: [], search: [], options: [] }, dnsConfig);
  if (dnsPolicy === 'Default' || !resolution) return withConfig(node, dnsConfig);
  const { nameservers } = resolution;
  const search = [
    `${namespace}.svc.${kubernetesZone}`,
    `svc.${kubernetesZone}`,
    kubernetesZone,
    ...node.search,
  ];
  return withConfig({ nameservers, search, options: ['ndots:5', ...retryOptions] }, dnsConfig);
}

/**
 * Resolver options that make clients retry quickly, so that lookups succeed even while the node agent
 * restarts. After a restart, the agent serves DNS again within a second.
 */
const retryOptions = ['timeout:1', 'attempts:5'];

function withConfig(base: ResolvConf, config: DnsConfig): ResolvConf {
  const given = (config.options ?? []).map(({ name, value }) => (value ? `${name}:${value}` : name));
  const nameOf = (option: string): string => option.split(':', 1)[0] ?? '';
  const overridden = new Set(given.map(nameOf));
  return {
    nameservers: [...new Set([...base.nameservers, ...(config.nameservers ?? [])])].slice(0, maxNameservers),
    search: [...new Set([...base.search, ...(config.searches ?? [])])],
    options: [...base.options.filter((option) => !overridden.has(nameOf(option))), ...given],
  };
}
