/** Finds the OCI runtimes that RuntimeClasses can select on this node. Runs once, when the agent starts. */
import { isAbsolute } from 'node:path';
import type { Logger } from '../../../lib/logger.ts';
import type { DriverName, RuntimeHandler } from '../runtime.ts';
import { findTool } from './runtimes/container-runtime.ts';
import { runtimeTypeOf, runtimeTypes } from './runtimes/runtime-types.ts';

interface HandlerSearch {
  /** The handlers from `--runtime-handlers`. They replace installed programs of the same name. */
  configured: readonly RuntimeHandler[];
  driver: DriverName;
  hasTaskNetworks: boolean;
  logger: Logger;
}

/** Returns the usable handlers, and logs why each other one is left out. */
export async function findHandlers(search: HandlerSearch): Promise<RuntimeHandler[]> {
  const { configured, hasTaskNetworks, logger } = search;
  if (search.driver !== 'oci') {
    if (configured.length > 0) logger.warn({}, '--runtime-handlers has no effect without the oci driver');
    return [];
  }
  const wellKnown = runtimeTypes.flatMap(({ programs }) => programs);
  const names = wellKnown.filter((name) => !configured.some((handler) => handler.name === name));
  const found = await Promise.all(names.map(async (name) => ({ name, path: await findTool(name) })));
  const usable: RuntimeHandler[] = [];
  for (const handler of [...found.filter(({ path }) => isAbsolute(path)), ...configured]) {
    const isConfigured = configured.includes(handler);
    const type = runtimeTypeOf(handler.name);
    const problem = await type.nodeProblem(handler, { isConfigured, hasTaskNetworks });
    const warning = problem
      ? `the runtime handler is not available: ${problem}`
      : await type.nodeWarning?.(handler);
    if (warning) logger.warn({ handler: handler.name }, warning);
    if (!problem) usable.push(handler);
  }
  return usable;
}
