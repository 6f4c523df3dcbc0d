/** Makes the engines of a release (lib/engines.ts) available to containers that have no image. */
import { systemNamespace } from '../../api/kinds/names.ts';
import { systemPath, withEngines } from '../../lib/engines.ts';
import { isPlainProcess, type Start, type StartHook } from './hook.ts';

const place = '/run/gantry-engines';

function enginesFor({ node, container }: Start): string | undefined {
  return container.image === undefined ? node.programs?.engines : undefined;
}

/**
 * Returns the PATH of a container that sets none. Gantry's own tasks, such as the ingress proxy, prefer the engines.
 * Other tasks find them last, so that a release does not replace a program that they use.
 */
export function defaultPathOf(start: Start): string {
  const engines = enginesFor(start);
  if (engines === undefined) return systemPath;
  const directory = isPlainProcess(start) ? engines : place;
  return start.record.task.metadata.namespace === systemNamespace
    ? withEngines(directory)
    : `${systemPath}:${directory}/bin:${directory}/fallback`;
}

export const enginesHook: StartHook = async (start) => {
  const source = enginesFor(start);
  if (source !== undefined && !isPlainProcess(start))
    start.spec.mounts = [...(start.spec.mounts ?? []), { source, destination: place, readOnly: true }];
  return undefined;
};
