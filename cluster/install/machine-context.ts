/** What the commands of a machine are handed. */
import type { Clock } from '../../lib/clock.ts';
import type { Output } from '../output.ts';
import type { MachineHome } from './machine-home.ts';

export interface MachineContext {
  home: MachineHome;
  clock: Clock;
  output: Output;
  isRoot: boolean;
  /** The user's, that the context goes into; an absolute path, as it is remembered. */
  kubeconfigFile: string;
  /** Of a cluster, in the user's kubeconfig. */
  contextOf: (cluster: string) => string;
  /** Of these sets (cluster/system-packages.sh), what is missing; root only. */
  installPackages: (sets: readonly string[]) => Promise<void>;
  /** Has the machine's processes run as machine.json says; gives how, for the user. */
  start: () => Promise<string>;
}
