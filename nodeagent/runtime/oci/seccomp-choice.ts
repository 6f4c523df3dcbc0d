/** Selects a container's seccomp profile: Gantry's default, a Localhost profile on the node, or none. */
import { readFile } from 'node:fs/promises';
import { messageOf } from '../../../lib/errors.ts';
import type { ContainerSecurity } from '../../task/container-security.ts';
import { handlePath, openBelow } from '../../volumes/safe-path.ts';
import type { ContainerStartFailure } from '../runtime.ts';
import type { HostFacts } from './host-facts.ts';
import { defaultSeccomp, parseSeccomp, type SeccompProfile } from './seccomp-profile.ts';

export interface SeccompOptions {
  host: HostFacts;
  /** The directory that contains Localhost seccomp profiles. */
  directory: string;
}

/**
 * Returns the seccomp profile to apply. Returns undefined if the profile type is Unconfined. Returns a
 * CreateContainerError if a Localhost profile cannot be loaded.
 */
export async function chosenSeccomp(
  security: ContainerSecurity,
  { host, directory }: SeccompOptions,
): Promise<SeccompProfile | ContainerStartFailure | undefined> {
  const { type, localhostProfile = '' } = security.seccomp;
  if (type === 'Unconfined') return undefined;
  if (type === 'RuntimeDefault') return defaultSeccomp(security.capabilities, host, security);
  try {
    const file = await openBelow(directory, localhostProfile);
    return parseSeccomp(await readFile(handlePath(file), 'utf8').finally(() => file.close()));
  } catch (error) {
    const problem = messageOf(error);
    const message = `seccomp profile ${localhostProfile} cannot be used: ${problem}`;
    return { reason: 'CreateContainerError', message };
  }
}
