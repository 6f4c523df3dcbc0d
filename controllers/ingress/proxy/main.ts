/**
 * The `gantry-ingress` program, which runs as a sidecar of HAProxy in each proxy task (see ../proxy-job.ts).
 * It configures HAProxy for all Ingresses or, with `--gateway NAMESPACE/NAME`, for one Gateway.
 */

import { loadClusterConfig } from '../../../client/access/kubeconfig.ts';
import { connect } from '../../../client/http-client.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { runProcess, terminated } from '../../../lib/process-life.ts';
import { stderrLogger as logger } from '../../../lib/stderr-logger.ts';
import { askWith } from './control-socket.ts';
import { Driver } from './driver.ts';
import { Follower } from './follower.ts';
import { gatewaySource } from './gateway-source.ts';
import { ingressSource } from './ingress-source.ts';
import { taskPlace } from './place.ts';
import { selfSigned } from './self-signed.ts';

runProcess(async () => {
  const client = connect(await loadClusterConfig([]));
  const ownCertificate = await selfSigned(clock.now());
  const driver = new Driver({
    place: taskPlace(process.env),
    ask: askWith(clock),
    clock,
    logger,
    ownCertificate,
  });
  const informing = { client, clock, logger };
  const [flag, gateway = ''] = process.argv.slice(2);
  const source = flag === '--gateway' ? gatewaySource(gateway, informing) : ingressSource(informing);
  const follower = new Follower({ ...informing, driver, source });
  await follower.start();
  await terminated();
  await follower.stop();
  client.close();
});
