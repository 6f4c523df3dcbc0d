/** Assigns the requested devices to the container and adds their edits to its spec. */
import { ignoredEdits } from '../cpus-and-devices/ignored-edits.ts';
import type { StartHook } from './hook.ts';

export const devicesHook: StartHook = async (start) => {
  const edits = (await start.node.devices?.prepare(start)) ?? [];
  if (!Array.isArray(edits)) return edits;
  if (edits.length > 0) start.spec.deviceEdits = edits;
  const ignored = ignoredEdits(edits, start.driver);
  if (ignored.length > 0) {
    const message = `the ${start.driver} driver does not apply these CDI fields of the devices of container ${start.container.name}: ${ignored.join(', ')}`;
    start.onEvent('Warning', 'DeviceSettingsIgnored', message);
  }
  return undefined;
};
