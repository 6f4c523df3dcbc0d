/**
 * Detects which runtime driver and network isolation the host supports, and installs the required system
 * packages.
 */

import { ApiError } from '../../api/meta/api-error.ts';
import type { Driver } from '../host/driver.ts';
import { installPackages, packagesScript } from '../host/system-packages.ts';
import { networkNamespacesProblem } from './network.ts';
import type { UpOptions } from './up-options.ts';

export interface Machine {
  driver: Driver;
  /** Whether each node can get its own network namespace on this host. */
  namespaces: boolean;
  /** Warnings for the user about features that are unavailable on this host. */
  warnings: string[];
}

/** `hasNodes` says whether the local cluster will run any node agents. */
export async function examineMachine(options: UpOptions, hasNodes: boolean): Promise<Machine> {
  const warnings: string[] = [];
  const isRoot = process.getuid?.() === 0;
  const wantsContainers =
    hasNodes && options.driver !== 'unconfined' && process.platform === 'linux' && isRoot;
  const wantsEngine = wantsContainers && options.driver === 'cri';
  const packages = [
    ...(wantsContainers ? ['local-node'] : []),
    ...(wantsEngine ? ['cri'] : []),
    ...(options.etcd ? ['etcd'] : []),
  ];
  await installPackages(packagesScript, packages);
  if (hasNodes && (options.driver === 'oci' || options.driver === 'cri') && !wantsContainers) {
    throw new ApiError(
      'BadRequest',
      `--driver ${options.driver} needs root on Linux; run as root, or use --driver unconfined`,
    );
  }
  if (hasNodes && options.driver !== 'unconfined' && !wantsContainers) {
    warnings.push(
      'tasks will run as plain processes without resource limits, because containers require root on Linux',
    );
  }
  const problem = hasNodes ? await networkNamespacesProblem() : 'no nodes';
  if (problem && hasNodes)
    warnings.push(
      `nodes share this machine's network, because network namespaces cannot be created: ${problem}`,
    );
  return {
    driver: wantsContainers ? (options.driver ?? 'auto') : 'unconfined',
    namespaces: problem === undefined,
    warnings,
  };
}
