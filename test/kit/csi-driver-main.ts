/** Runs the test CSI driver in a container, until the container stops. */
import { terminated } from '../../lib/process-lifecycle.ts';
import { CsiDriver } from './csi-driver.ts';

const [name = '', node = ''] = process.argv.slice(2);
const topology = { [`topology.${name}/node`]: node };
const driver = new CsiDriver({ name, nodeId: `id-${node}`, backend: '/backend', topology, maxVolumes: 1 });
void driver
  .start()
  .then(terminated)
  .then(() => driver.stop());
