/** `gantry config`: lists kubeconfig contexts, and shows or switches the current context. */
import { existsSync } from 'node:fs';
import { ApiError } from '../../api/meta/api-error.ts';
import { readKubeconfig, unknownContext } from '../../client/access/kubeconfig.ts';
import { changeFile } from '../../client/access/shared-file.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { CommandFunction } from '../command.ts';

export const currentContext: CommandFunction<object> = async ({ io, kubeconfigFiles }) => {
  const name = (await readKubeconfig(kubeconfigFiles))['current-context'];
  if (!name) throw new ApiError('NotFound', 'no current context is set');
  io.out(`${name}\n`);
  return 0;
};

export const getContexts: CommandFunction<object> = async ({ io, kubeconfigFiles }) => {
  const { contexts, 'current-context': current } = await readKubeconfig(kubeconfigFiles);
  const rows = contexts.map(({ name, context: { cluster = '', user = '', namespace = '' } }) => [
    name === current ? '*' : '',
    name,
    cluster,
    user,
    namespace,
  ]);
  io.out(formatTable([['CURRENT', 'NAME', 'CLUSTER', 'AUTHINFO', 'NAMESPACE'], ...rows]));
  return 0;
};

/**
 * Sets the current context in the first kubeconfig file that exists, as kubectl does. The rest of the file is
 * preserved.
 */
export const useContext: CommandFunction<object> = async ({ io, kubeconfigFiles }, [wanted = '']) => {
  const kubeconfig = await readKubeconfig(kubeconfigFiles);
  if (!kubeconfig.contexts.some(({ name }) => name === wanted)) throw unknownContext(kubeconfig, wanted);
  // The context was found, so one of the files exists.
  const file = kubeconfigFiles.find(existsSync)!;
  const { withField } = await import('../../operations/apply/yaml-text.ts');
  await changeFile(file, (text) => withField(text, 'current-context', wanted));
  io.out(`Switched to context "${wanted}".\n`);
  return 0;
};
