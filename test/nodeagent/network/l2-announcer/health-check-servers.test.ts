import { expect, test } from 'vitest';
import { silentLogger } from '../../../../lib/logger.ts';
import { HealthCheckServers } from '../../../../nodeagent/network/l2-announcer/health-check-servers.ts';
import { freePorts } from '../../../kit/free-port.ts';
import { service, slice } from '../../dns/names.ts';

test('the health check node port tells a load balancer whether the node has endpoints', async () => {
  const [port = 0] = await freePorts(1);
  const doors = new HealthCheckServers({ node: 'n1', nodeAddress: '127.0.0.1', logger: silentLogger });
  const near = service('near', {
    type: 'LoadBalancer',
    externalTrafficPolicy: 'Local',
    healthCheckNodePort: port,
  });
  const ask = async () => {
    const response = await fetch(`http://127.0.0.1:${port}/healthz`);
    return [response.status, await response.json()];
  };
  const answer = { service: { namespace: 'default', name: 'near' }, serviceProxyHealthy: true };
  const endpoints = ['n1', 'n1', 'n2'].map((nodeName, index) => ({
    addresses: [`10.0.0.${index}`],
    nodeName,
  }));
  // The IPv6 address of a task that is already listed. It must not be counted twice.
  const again = slice([{ addresses: ['fd00::1'], nodeName: 'n1' }]);
  await doors.follow([near], () => [slice(endpoints), again]);
  expect(await ask()).toEqual([200, { ...answer, localEndpoints: 2 }]);
  await doors.follow([near], () => [slice(endpoints.slice(2))]);
  expect(await ask()).toEqual([503, { ...answer, localEndpoints: 0 }]);
  await doors.follow([], () => []);
  await expect(ask()).rejects.toThrow();
  doors.stop();
});
