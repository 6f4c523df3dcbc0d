/**
 * The `gantry-ingress` program, which runs as a sidecar of HAProxy in each proxy task (see ../proxy-job.ts).
 * It configures HAProxy for all Ingresses or, with `--gateway NAMESPACE/NAME`, for one Gateway.
 */

import { loadClusterConfig } from '../../../../client/access/kubeconfig.ts';
import { connect } from '../../../../client/http-client.ts';
import { systemClock as clock } from '../../../../lib/clock.ts';
import { runProcess, terminated } from '../../../../lib/process-lifecycle.ts';
import { stderrLogger as logger } from '../../../../lib/stderr-logger.ts';
import { AuthServer } from './auth/auth-server.ts';
import { passwordThread } from './auth/password-thread.ts';
import { createCommandSender } from './control-socket.ts';
import { Driver } from './driver.ts';
import { gatewaySource } from './gateway-source.ts';
import { ingressSource } from './ingress-source.ts';
import { pathsIn, taskProxyLayout } from './layout.ts';
import { RouteSyncer } from './route-syncer.ts';
import { selfSigned } from './self-signed.ts';
import { TrafficServer } from './traffic/traffic-server.ts';

runProcess(async () => {
  const client = connect(await loadClusterConfig([]));
  const ownCertificate = await selfSigned(clock.now());
  const place = taskProxyLayout(process.env);
  const driver = new Driver({
    place,
    sendCommand: createCommandSender(clock),
    clock,
    logger,
    ownCertificate,
  });
  const dependencies = { client, clock, logger };
  const [flag, gateway = ''] = process.argv.slice(2);
  const source = flag === '--gateway' ? gatewaySource(gateway, dependencies) : ingressSource(dependencies);
  const verify = passwordThread(new URL('password-worker.js', import.meta.url));
  const authServer =
    flag === '--gateway' ? undefined : new AuthServer({ paths: pathsIn(place), verify, clock, logger });
  const syncer = new RouteSyncer({ ...dependencies, driver, source, authServer });
  const backendOf = (name: string): string => driver.backendOf(name);
  const traffic = new TrafficServer({ paths: pathsIn(place), backendOf, clock, logger });
  await traffic.start();
  await authServer?.start();
  await syncer.start();
  await terminated();
  await syncer.stop();
  await authServer?.stop();
  await traffic.stop();
  client.close();
});
