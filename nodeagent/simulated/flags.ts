/** The command line of the agent for simulated nodes. */
import { Command } from 'commander';

export function simulatedNodesCommand(): Command {
  return new Command('gantry-simulated-nodes')
    .description('Acts as the node agent for all simulated nodes.')
    .requiredOption(
      '--kubeconfig <file>',
      "kubeconfig file with the API server's address and the credentials to use (required)",
    );
}
