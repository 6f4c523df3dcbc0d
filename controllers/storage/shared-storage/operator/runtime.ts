/** Assembles the operator's controllers for one term of leadership. */
import { ControllerRuntime, type RuntimeOptions } from '../../../../client/runtime.ts';
import { attacherController } from './attacher.ts';
import { type CephTools, clusterController, type Operator } from './cluster.ts';
import { placementController } from './placement.ts';
import { usageController } from './usage.ts';
import { sharedClaimController, sharedVolumeController } from './volumes.ts';

export function operatorRuntime(
  tools: CephTools,
  options: Omit<RuntimeOptions, 'component'>,
): ControllerRuntime {
  const operator: Operator = { ...tools };
  return new ControllerRuntime({ ...options, component: 'gantry-storage' })
    .add(clusterController(operator))
    .add(sharedClaimController(operator))
    .add(sharedVolumeController(operator))
    .add(attacherController(tools.ceph))
    .add(placementController(operator))
    .add(usageController(tools.subvolumes));
}
