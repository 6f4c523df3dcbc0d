/**
 * Runs CNI plugins (github.com/containernetworking/cni, spec 1.0.0). A plugin reads the command and container
 * from its environment and its configuration from stdin, and prints a result or an error.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { tryParseJson } from '../../lib/json.ts';
import { toolEnvironment } from '../command.ts';
import { tryWorkerCommand } from '../syscalls/workers.ts';
import { cniDirectories, cniVersion, findCniPlugin } from './cni-plugins.ts';

export const networkName = 'gantry';

export interface CniCall {
  command: 'ADD' | 'DEL' | 'CHECK';
  /** The CNI container ID. It must be unique for as long as the attachment exists. */
  containerId: string;
  /** Path of the network namespace. */
  netns: string;
  interfaceName: string;
}

export type PluginConfig = { type: string } & Readonly<Record<string, unknown>>;

/** The fields of a CNI result that Gantry reads. Other fields are passed through unchanged. */
export interface CniResult {
  ips?: { address: string; gateway?: string }[];
  /**
   * The interfaces that the plugin created. An interface without `sandbox` is in the host's network
   * namespace.
   */
  interfaces?: { name: string; mac?: string; sandbox?: string }[];
}

/**
 * Runs one plugin and returns its result (for ADD). Throws ApiError ServiceUnavailable with the plugin's
 * error message.
 */
export async function runPlugin(
  call: CniCall,
  config: PluginConfig,
  prevResult?: CniResult,
): Promise<CniResult | undefined> {
  const { command, containerId, netns, interfaceName } = call;
  const plugin = findCniPlugin(config.type);
  if (plugin === undefined)
    throw new ApiError(
      'ServiceUnavailable',
      `CNI plugin ${config.type} is not installed; install the CNI plugins in one of ${cniDirectories.join(', ')}`,
    );
  const { exitCode, stdout, stderr } = await tryWorkerCommand(plugin, [], {
    env: {
      ...toolEnvironment,
      CNI_COMMAND: command,
      CNI_CONTAINERID: containerId,
      CNI_NETNS: netns,
      CNI_IFNAME: interfaceName,
      CNI_PATH: cniDirectories.join(':'),
    },
    input: JSON.stringify({
      cniVersion,
      name: networkName,
      ...config,
      ...(prevResult ? { prevResult } : {}),
    }),
  });
  const answer = tryParseJson(stdout);
  if (exitCode === 0) return answer as CniResult | undefined;
  const { msg = '', details = '' } = (answer ?? {}) as { msg?: string; details?: string };
  const detail = [msg, details].filter(Boolean).join(': ') || stderr.trim() || `exit ${exitCode}`;
  throw new ApiError('ServiceUnavailable', `CNI plugin ${config.type} ${command}: ${detail}`);
}
