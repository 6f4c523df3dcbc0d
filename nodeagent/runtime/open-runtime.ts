/**
 * Creates the selected container runtime driver. The cri driver's modules are loaded only when it is used.
 */
import type { Logger } from '../../lib/logger.ts';
import type { Cgroups } from '../cgroup/cgroups.ts';
import { OciRuntime } from './oci/oci-runtime.ts';
import { PrivateFileScan } from './oci/private-file-scan.ts';
import type { DriverName, Runtime } from './runtime.ts';
import { UnconfinedRuntime } from './unconfined-runtime.ts';

export interface OpenRuntimeOptions {
  rootDirectory: string;
  runDirectory: string;
  imageDirectory: string;
  /** The cgroup manager. Unset on nodes that cannot create cgroups. */
  cgroups?: Cgroups;
  /**
   * The socket of an external container engine, for the `cri` runtime driver. If unset, the agent runs its
   * own containerd.
   */
  criEndpoint?: string | undefined;
  logger: Logger;
}

export async function openRuntime(
  driver: DriverName,
  { cgroups, criEndpoint, ...place }: OpenRuntimeOptions,
): Promise<Runtime> {
  const startScan = (): PrivateFileScan => new PrivateFileScan({ logger: place.logger }).start();
  if (driver === 'oci') return new OciRuntime({ ...place, hasCgroups: !!cgroups, privateFiles: startScan() });
  if (driver === 'unconfined' || !cgroups) return new UnconfinedRuntime(place);
  const { CriRuntime } = await import('./cri/cri-runtime.ts');
  if (criEndpoint) await (await import('./cri/engine-settings.ts')).checkEngine(criEndpoint);
  return new CriRuntime({ ...place, cgroups, privateFiles: startScan(), endpoint: criEndpoint });
}
