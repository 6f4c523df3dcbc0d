import { expect, test } from 'vitest';
import { ingressFrontend } from '../../../../../controllers/networking/ingress/proxy/frontends.ts';
import { taskProxyLayout } from '../../../../../controllers/networking/ingress/proxy/layout.ts';

test.each([
  [{ GANTRY_NODE_ADDRESS: '10.0.0.1' }, [':80', ':443']],
  [{ GANTRY_NODE_ADDRESS: 'fd00::1' }, [':80', ':::80', ':443', ':::443']],
  [
    { GANTRY_NODE_ADDRESS: '10.0.0.1', GANTRY_NODE_SECOND_ADDRESS: 'fd00::1' },
    [':80', ':::80', ':443', ':::443'],
  ],
])('a proxy listens on IPv6 if its node has an IPv6 address: %o', (environment, expected) => {
  expect(ingressFrontend(taskProxyLayout(environment)).match(/(?<=bind )\S+/g)).toEqual(expected);
});
