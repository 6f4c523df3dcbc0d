/** Assigns the requested devices to the container and adds their CDI edits to its spec. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { StartHook } from './hook.ts';

export const devicesHook: StartHook = async ({ node, record, container, containerRecord, spec }) => {
  if (!node.devices) return undefined;
  const edits = node.devices.assign(container, containerRecord, record.task.spec);
  if (!edits)
    return {
      reason: 'DevicesTaken',
      message: `the devices that container ${container.name} requests (${devicesOf(container)}) are in use or no longer exist on node ${node.name}`,
    };
  if (edits.length > 0) spec.deviceEdits = edits;
  return undefined;
};

/**
 * Lists the extended resources that the container requests, such as `nvidia.com/gpu`, for use in an error
 * message.
 */
function devicesOf({ resources: { limits = {}, requests = {} } }: Container): string {
  return Object.keys({ ...requests, ...limits })
    .filter((name) => name.includes('/'))
    .join(', ');
}
