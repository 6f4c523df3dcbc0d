/**
 * In-cluster configuration: a task connects to its own cluster with the environment variables and service
 * account token that the node agent provides.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hostAndPort } from '../../lib/ip-address.ts';
import type { ClusterConfig } from './cluster-config.ts';

/** The directory in which the service account's token, CA and namespace are mounted. */
const accountDirectory = '/var/run/secrets/kubernetes.io/serviceaccount';

export interface InClusterOptions {
  env?: Readonly<Record<string, string | undefined>>;
  directory?: string;
}

/**
 * Returns the client configuration for the cluster that this process runs in. Returns undefined if the
 * process is not running in a task, or if the task has no service account.
 */
export async function inClusterConfig({
  env = process.env,
  directory = accountDirectory,
}: InClusterOptions = {}): Promise<ClusterConfig | undefined> {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = env;
  if (!host) return undefined;
  const read = (file: string): Promise<string> => readFile(join(directory, file), 'utf8');
  try {
    const [ca, namespace] = await Promise.all([read('ca.crt'), read('namespace'), read('token')]);
    const server = `https://${hostAndPort(host, port)}`;
    const files = { caFile: join(directory, 'ca.crt'), tokenFile: join(directory, 'token') };
    return { server, ca, namespace: namespace.trim(), ...files };
  } catch {
    return undefined;
  }
}
