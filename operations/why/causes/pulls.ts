/** Chooses the commands for a failed pull from the cause that the node agent reported. Pure functions. */
import type { Task } from '../../../api/kinds/resources.ts';
import { parseReference } from '../../../api/kinds/tasks/image-reference.ts';
import type { PullFailure } from '../../../api/kinds/tasks/pull-failure.ts';
import { localShellWord } from '../../../lib/platform.ts';
import type { Remedy } from '../diagnosis.ts';
import type { ObjectGraph } from '../object-graph.ts';
import type { Cause } from './finding.ts';
import { Remedies } from './remedies.ts';

export const listImages: Remedy = {
  description: 'List the images that are available',
  command: 'gantry image list',
};

export function pullRemedies(
  { cause, image, localCluster }: PullFailure,
  task: Task,
  graph: ObjectGraph,
): Pick<Cause, 'fix' | 'inspect'> {
  // A status is input, so it must not become a flag of a suggested command.
  const registry = parseReference(image)?.registry;
  if (registry === undefined) return {};
  const remedies = new Remedies(task, graph);
  const copy = (description: string): Remedy => remedies.inNamespace(description, 'image', 'copy', image);
  const copyInstead = copy('If your own machine can pull the image, copy it into the cluster');
  const retry = {
    description: 'After the change, test the pull',
    command: `gantry image pull ${localShellWord(image)}`,
  };
  switch (cause) {
    case 'Offline':
      return { fix: copy('Copy the image into the cluster') };
    case 'ImageNotFound':
      return { inspect: listImages };
    case 'PullSecretRejected': {
      const secrets = (task.spec.imagePullSecrets ?? []).map(({ name }) => `secret/${name}`);
      return { inspect: remedies.inNamespace('Show the pull secrets', 'get', ...secrets) };
    }
    case 'LoginRequired':
    case 'LoginRejected':
    case 'LoginUnreadable':
    case 'RateLimited': {
      const description = 'Log in; the next attempt, within five minutes, uses the login';
      return localCluster
        ? { fix: { description, command: `docker login ${localShellWord(registry)}` } }
        : { inspect: copyInstead };
    }
    default:
      // A local cluster uses the machine's network, so a copy would fail in the same way.
      return { inspect: localCluster ? retry : copyInstead };
  }
}
