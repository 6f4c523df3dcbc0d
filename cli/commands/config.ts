/** `gantry config`: lists kubeconfig contexts, and shows or switches the current context. */
import { readFile, rename, writeFile } from 'node:fs/promises';
import { ApiError } from '../../api/meta/api-error.ts';
import { readKubeconfig, unknownContext } from '../../client/access/kubeconfig.ts';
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
  const { file, text } = await firstReadable(kubeconfigFiles);
  const { withField } = await import('../../operations/apply/yaml-text.ts');
  const draft = `${file}.${process.pid}`;
  await writeFile(draft, withField(text, 'current-context', wanted), { mode: 0o600 });
  await rename(draft, file);
  io.out(`Switched to context "${wanted}".\n`);
  return 0;
};

async function firstReadable(files: readonly string[]): Promise<{ file: string; text: string }> {
  for (const file of files) {
    const text = await readFile(file, 'utf8').catch(() => undefined);
    if (text !== undefined) return { file, text };
  }
  throw new ApiError('NotFound', `no kubeconfig found in ${files.join(', ')}`);
}
