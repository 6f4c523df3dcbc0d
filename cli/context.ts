/**
 * Builds a command's context: its output, clock and environment, and the connection to the cluster of the
 * current kubeconfig context.
 */
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { ClusterConfig } from '../client/access/cluster-config.ts';
import { kubeconfigPaths } from '../client/access/kubeconfig-paths.ts';
import { clusterNames } from '../cluster/cluster-names.ts';
import { UsageError } from '../lib/usage-error.ts';
import type { CommandContext } from './command.ts';
import { printServerWarning } from './output/server-warning.ts';
import type { ClusterAddress, GlobalOptions, Session } from './session.ts';
import { clientVersion } from './version.ts';

export interface CliEnvironment extends Omit<CommandContext, 'session' | 'kubeconfigFiles'> {
  /** Opens a session with the cluster. Outside of tests, this is the function `openSession`. */
  connect: (context: CommandContext, options: GlobalOptions) => Promise<Session>;
}

export function commandContext(world: CliEnvironment, options: GlobalOptions): CommandContext {
  const { kubeconfig } = options;
  const kubeconfigFiles = kubeconfig === undefined ? kubeconfigPaths(world.env) : [kubeconfig];
  let session: Promise<Session> | undefined;
  const context: CommandContext = {
    ...world,
    kubeconfigFiles,
    session: () =>
      (session ??= world
        .connect(context, options)
        .then((connected) =>
          options.namespace === undefined
            ? connected
            : { ...connected, namespaceFlag: ` -n ${options.namespace}` },
        )),
  };
  return context;
}

/** Connects to the server of the kubeconfig's context. */
export async function openSession(context: CommandContext, options: GlobalOptions): Promise<Session> {
  const { kubeconfig } = options;
  if (kubeconfig !== undefined && !existsSync(kubeconfig))
    throw new UsageError(`--kubeconfig: file ${JSON.stringify(kubeconfig)} does not exist`);
  const { loadClusterConfig } = await import('../client/access/kubeconfig.ts');
  const config = await loadClusterConfig(context.kubeconfigFiles, contextOf(options, context.env));
  const namespace = options.namespace ?? config.namespace;
  return sessionWith({ ...config, namespace }, context, cacheFile(context.env, config.server));
}

async function sessionWith(
  config: ClusterConfig,
  context: CommandContext,
  discoveryFile: string,
): Promise<Session> {
  const [{ connect }, { Discovery }] = await Promise.all([
    import('../client/http-client.ts'),
    import('../operations/objects/discovery.ts'),
  ]);
  const printed = new Set<string>();
  const client = connect(config, {
    userAgent: `gantry/${clientVersion}`,
    onWarning: (text) => {
      if (!printed.has(text)) printServerWarning(context.io, text);
      printed.add(text);
    },
  });
  const discovery = new Discovery(client, context.clock, discoveryFile);
  return {
    client,
    discovery,
    server: config.server,
    cluster: addressOf(config),
    config,
    clientCertificate: config.clientCertificate,
    ...(config.context === undefined ? {} : { contextName: config.context }),
    namespace: config.namespace,
    withWarningHandler: (onWarning) => client.withWarningHandler(onWarning),
    async openStream(path) {
      const { openStream } = await import('../client/transport/open-stream.ts');
      const { clock, signal } = context;
      return openStream(config, path, { clock, signal });
    },
    async requestNode(node, request) {
      const { requestNode } = await import('../client/transport/node-request.ts');
      const { nodeDialOf } = await import('./compose/local-target.ts');
      return requestNode(config, node, {
        signal: context.signal,
        dial: await nodeDialOf(context),
        ...request,
      });
    },
  };
}

function addressOf({
  server,
  ca,
  tlsServerName,
  insecureSkipTlsVerify,
  proxyUrl,
}: ClusterConfig): ClusterAddress {
  return {
    server,
    ...(ca === undefined ? {} : { ca }),
    ...(tlsServerName === undefined ? {} : { tlsServerName }),
    ...(insecureSkipTlsVerify ? { insecureSkipTlsVerify } : {}),
    ...(proxyUrl === undefined ? {} : { proxyUrl }),
  };
}

/**
 * Returns the kubeconfig context selected by --context or --name, or undefined to use the current context.
 */
function contextOf({ context, name }: GlobalOptions, env: CliEnvironment['env']): string | undefined {
  if (name === undefined) return context;
  if (context !== undefined)
    throw new UsageError('--name and --context are mutually exclusive: both select a cluster');
  return clusterNames(name, { home: homedir(), gantryHome: env['GANTRY_HOME'] || undefined }).contextName;
}

/** Returns the path of the discovery cache. Each server has its own. */
function cacheFile(env: CliEnvironment['env'], server: string): string {
  const root = env['GANTRY_HOME'] ? join(env['GANTRY_HOME'], 'cache') : join(homedir(), '.cache', 'gantry');
  return join(root, server.replace(/^https?:\/\//, '').replace(/[^\w.-]/g, '_'), 'discovery.json');
}
