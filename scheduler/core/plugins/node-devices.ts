/**
 * Filters nodes by free GPU capacity, in thousandths of a GPU. A fractional request must fit on a single GPU,
 * and a request for whole GPUs needs that many unshared GPUs. NodeResourcesFit checks the node's total.
 */
import { chooseDevices, gpuMilli, wholeDevice } from '../../../api/kinds/tasks/devices.ts';
import { feasible, type Plugin } from '../plugin.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';

export const nodeDevices = {
  name: 'NodeDevices',

  preFilter: ({ requests }) => requests[gpuMilli],

  filter(milli, snapshot, { column, mark }) {
    for (let slot = 0; slot < snapshot.size; slot++)
      if (column[slot] === feasible && !fits(milli, snapshot, slot)) column[slot] = mark;
  },

  admits: fits,

  cleared: () => undefined,

  explain: (milli) => [
    {
      reason:
        milli < wholeDevice
          ? `without any GPU that has ${milli} milli-GPUs (thousandths of a GPU) free`
          : `without ${milli / wholeDevice} completely free ${milli === wholeDevice ? 'GPU' : 'GPUs'}`,
    },
  ],

  hint: (event, { requests }, snapshot) =>
    (event.type !== 'NodeChanged' || event.changes.has('allocatable')) &&
    fits(requests[gpuMilli] ?? 0, snapshot, event.slot),
} satisfies Plugin<number>;

function fits(milli: number, snapshot: Snapshot, slot: number): boolean {
  return chooseDevices(snapshot.deviceFree(slot), milli) !== undefined;
}
