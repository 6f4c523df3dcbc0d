/**
 * The API servers of one cluster: which there are, and which of them is asked. Each answer brings the news when these
 * have changed, and the kubeconfig they came from is kept up to date, so that it leads to the cluster also when none of
 * the servers it began with is left.
 */
import { isHttpsUrl } from '../../lib/https-url.ts';
import type { ClusterConfig } from './cluster-config.ts';

const known = new WeakMap<ClusterConfig, KnownServers>();

/** One for each configuration, however many connections are made with it: nobody has to find out twice. */
export function knownServers(config: ClusterConfig): KnownServers {
  const servers = known.get(config) ?? new KnownServers(config);
  known.set(config, servers);
  return servers;
}

export class KnownServers {
  readonly #config: ClusterConfig;
  /** As the cluster tells them; the configured one may be a name or a load balancer in front of them. */
  #told: readonly string[];
  #current: string;

  constructor(config: ClusterConfig) {
    this.#config = config;
    this.#told = config.servers ?? [];
    this.#current = config.server;
  }

  /** Each once, the one to be asked first. */
  inOrder(): string[] {
    const all = this.#all();
    const at = Math.max(all.indexOf(this.#current), 0);
    return [...all.slice(at), ...all.slice(0, at)];
  }

  /** It does not answer: the next is asked from now on. */
  leave(server: string): void {
    if (server === this.#current) this.#current = this.inOrder()[1] ?? server;
  }

  /** For `serversHeader`. */
  get text(): string {
    return this.#told.join(' ');
  }

  /** `text`: what the answer had in `serversHeader`. */
  async learn(text: string | readonly string[] | undefined): Promise<void> {
    if (typeof text !== 'string' || text === this.text) return;
    const told = text.split(' ').filter(isHttpsUrl);
    if (told.length === 0) return;
    const before = this.#told;
    this.#told = told;
    const { serversFile } = this.#config;
    if (!serversFile) return;
    const { rememberServers } = await import('./kubeconfig-servers.ts');
    await rememberServers(serversFile, before, told);
  }

  #all(): string[] {
    return [...new Set([this.#config.server, ...this.#told])];
  }
}
