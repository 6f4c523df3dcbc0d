import { expect, test } from 'vitest';
import { ingressFrontend } from '../../../controllers/ingress/proxy/frontends.ts';
import { taskPlace } from '../../../controllers/ingress/proxy/place.ts';

test.each([
  [{ GANTRY_NODE_ADDRESS: '10.0.0.1' }, [':80', ':443']],
  [{ GANTRY_NODE_ADDRESS: 'fd00::1' }, [':80', ':::80', ':443', ':::443']],
  [
    { GANTRY_NODE_ADDRESS: '10.0.0.1', GANTRY_NODE_SECOND_ADDRESS: 'fd00::1' },
    [':80', ':::80', ':443', ':::443'],
  ],
])('a proxy listens by IPv6 where its node has such an address: %o', (environment, expected) => {
  expect(ingressFrontend(taskPlace(environment)).match(/(?<=bind )\S+/g)).toEqual(expected);
});
