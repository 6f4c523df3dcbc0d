/** Generates a task's /etc/hosts, with the task's own names and its host aliases. Pure functions. */
import type { HostAlias } from '../../api/kinds/tasks/task-dns.ts';

export interface HostsFacts {
  /** The task's addresses, at most one per IP family. */
  addresses: readonly string[];
  /** The task's host names, fully qualified name first. */
  names: readonly string[];
  hostAliases?: readonly HostAlias[];
  /**
   * The node's /etc/hosts, for a task on the host network. Unset if the task has its own network namespace.
   */
  nodeHosts?: string | undefined;
}

/**
 * The start of a task's /etc/hosts file. The kubelet writes the same header. Some programs use the header to
 * detect that the file is not the node's own hosts file.
 */
const ownHosts = `# Kubernetes-managed hosts file.
127.0.0.1\tlocalhost
::1\tlocalhost ip6-localhost ip6-loopback
fe00::\tip6-localnet
ff02::1\tip6-allnodes
ff02::2\tip6-allrouters
`;

export function hostsFile({ addresses, names, hostAliases = [], nodeHosts }: HostsFacts): string {
  const before = nodeHosts ?? ownHosts;
  const lines = [
    ...addresses.map((address) => [address, ...names]),
    ...hostAliases
      .filter(({ hostnames = [] }) => hostnames.length > 0)
      .map(({ ip, hostnames = [] }) => [ip, ...hostnames]),
  ];
  return `${before.trimEnd()}\n${lines.map((line) => `${line.join('\t')}\n`).join('')}`;
}
