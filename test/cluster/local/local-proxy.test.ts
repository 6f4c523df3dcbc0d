import { expect, it } from 'vitest';
import { localProxyPorts, throughGateway } from '../../../cluster/local/outbound/local-proxy.ts';

it('only a proxy on localhost moves to the gateway, with its login and port', () => {
  const variables = { HTTPS_PROXY: 'dev:p%40ss@localhost:7890', HTTP_PROXY: 'http://proxy.example.com:3128' };
  expect(localProxyPorts(variables)).toEqual([7890]);
  expect(throughGateway(variables, '10.200.0.2')).toEqual({
    ...variables,
    HTTPS_PROXY: 'http://dev:p%40ss@10.200.0.2:7890',
  });
});
