/** Assembles the operator's controllers for one term of leadership. */
import { ControllerRuntime, type RuntimeOptions } from '../../../../client/runtime.ts';
import { attacherController } from './attacher.ts';
import type { Ceph } from './ceph.ts';
import { clusterController, type Operator } from './cluster.ts';
import { usageController } from './usage.ts';
import { sharedClaimController, sharedVolumeController } from './volumes.ts';

export function operatorRuntime(ceph: Ceph, options: Omit<RuntimeOptions, 'component'>): ControllerRuntime {
  const operator: Operator = { ceph };
  return new ControllerRuntime({ ...options, component: 'gantry-storage' })
    .add(clusterController(operator))
    .add(sharedClaimController(operator))
    .add(sharedVolumeController(operator))
    .add(attacherController(ceph))
    .add(usageController(ceph));
}
