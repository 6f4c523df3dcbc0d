/** How a task reaches the API server of its own cluster: by the variables and the token its node gives it. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClusterConfig } from './cluster-config.ts';

/** Where the files of its service account are. */
const accountDirectory = '/var/run/secrets/kubernetes.io/serviceaccount';

export interface InClusterOptions {
  env?: Readonly<Record<string, string | undefined>>;
  directory?: string;
}

/** Undefined when this is no task, or one without a service account. */
export async function inClusterConfig({
  env = process.env,
  directory = accountDirectory,
}: InClusterOptions = {}): Promise<ClusterConfig | undefined> {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = env;
  if (!host) return undefined;
  const read = (file: string): Promise<string> => readFile(join(directory, file), 'utf8');
  try {
    const [ca, namespace] = await Promise.all([read('ca.crt'), read('namespace'), read('token')]);
    const server = `https://${host.includes(':') ? `[${host}]` : host}:${port}`;
    const files = { caFile: join(directory, 'ca.crt'), tokenFile: join(directory, 'token') };
    return { server, ca, namespace: namespace.trim(), ...files };
  } catch {
    return undefined;
  }
}
