/** The dependencies of `gantry server`, `gantry join` and `gantry leave`. */
import type { Output } from '../output.ts';
import type { OnMachine } from './etcd-access.ts';

export interface MachineContext extends OnMachine {
  output: Output;
  isRoot: boolean;
  /** The PATH of the user who runs the command. */
  userPath: string;
  /**
   * The user's kubeconfig, into which the cluster's context is merged. The path is absolute because it is
   * saved in machine.json.
   */
  kubeconfigFile: string;
  /** Returns the name of a cluster's context in the user's kubeconfig. */
  contextOf: (cluster: string) => string;
  /**
   * Installs any missing system packages from the named package sets, which are defined in
   * cluster/system-packages.sh. Returns whether it installed any. Does nothing unless the process runs as root.
   */
  installPackages: (sets: readonly string[]) => Promise<boolean>;
  /** Prints a warning, unless the command has already printed it. */
  warnOnce: (text: string) => void;
  /**
   * Starts the components configured in machine.json. Returns a message that tells the user how the
   * components are run.
   */
  start: () => Promise<string>;
}
