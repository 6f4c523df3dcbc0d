import { expect, it } from 'vitest';
import type { Service } from '../../../../api/kinds/resources.ts';
import { sharingProblem } from '../../../../controllers/networking/load-balancer/sharing.ts';

const onPort = (port: number) =>
  ({
    metadata: { namespace: 'default', name: `s${port}` },
    spec: { loadBalancerIP: '192.0.2.1', ports: [{ port, protocol: 'TCP' }] },
  }) as Service;

it('at most 100 Services share an address', () => {
  const others = Array.from({ length: 100 }, (_, index) => onPort(1 + index));
  expect(sharingProblem(onPort(200), others.slice(1))).toBeUndefined();
  expect(sharingProblem(onPort(200), others)).toBe('is already shared by 100 Services, which is the limit');
});
