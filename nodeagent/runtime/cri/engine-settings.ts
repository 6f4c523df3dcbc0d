/**
 * Checks that an external container engine (--cri-endpoint) is configured in a way that the agent supports.
 */
import { ApiError } from '../../../api/meta/api-error.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { CriClient } from './cri-client.ts';

/** The relevant part of the configuration that containerd reports in its CRI status. */
interface Settings {
  containerd?: {
    defaultRuntimeName?: string;
    runtimes?: Record<string, { options?: { SystemdCgroup?: boolean } }>;
  };
}

const answerTimeoutMs = 5000;

/**
 * Checks the container engine's configuration, and throws ApiError ServiceUnavailable if it would prevent
 * containers from starting. If the engine does not respond, the check succeeds, because the engine may still
 * be starting.
 */
export async function checkEngine(endpoint: string): Promise<void> {
  const client = new CriClient(endpoint);
  try {
    const answer = await client
      .call('Status', { verbose: true }, { timeoutMs: answerTimeoutMs })
      .catch(() => undefined);
    const problem = settingsProblem(answer?.info ?? {});
    if (problem) throw new ApiError('ServiceUnavailable', `--cri-endpoint ${endpoint}: ${problem}`);
  } finally {
    client.close();
  }
}

/**
 * Returns an error message if containerd uses the systemd cgroup driver, which does not accept the agent's
 * cgroup paths.
 */
export function settingsProblem({ config = '{}' }: Record<string, string>): string | undefined {
  const { defaultRuntimeName = 'runc', runtimes = {} } = parsed(config).containerd ?? {};
  if (!runtimes[defaultRuntimeName]?.options?.SystemdCgroup) return undefined;
  return `containerd uses the systemd cgroup driver (SystemdCgroup = true), but the agent manages cgroups directly; set SystemdCgroup to false, or omit --cri-endpoint so that the agent runs its own containerd`;
}

/** Parses the engine's reported configuration. Engines other than containerd may not report JSON. */
function parsed(config: string): Settings {
  return tryParseJson(config) ?? {};
}
