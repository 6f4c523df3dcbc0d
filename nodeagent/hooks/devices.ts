/** Assigns the requested devices to the container and adds their edits to its spec. */
import type { StartHook } from './hook.ts';

export const devicesHook: StartHook = async (start) => {
  const edits = (await start.node.devices?.prepare(start)) ?? [];
  if (!Array.isArray(edits)) return edits;
  if (edits.length > 0) start.spec.deviceEdits = edits;
  return undefined;
};
