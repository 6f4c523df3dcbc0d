/** The defaults that LimitRanges apply and the objects that they reject. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { TestServer } from '../test-server.ts';

let server: TestServer;
beforeEach(async () => {
  server = await TestServer.start();
});
afterEach(() => server.close());

const core = '/api/v1/namespaces/default';
const limit = (...limits: object[]) =>
  server.post(`${core}/limitranges`, { metadata: { name: 'l' }, spec: { limits } });
const create = (resources: object = {}) =>
  server.post(`${core}/pods`, {
    metadata: { name: 'p' },
    spec: { containers: [{ name: 'main', image: 'busybox', resources }] },
  });

describe('a container', () => {
  it('without resources gets the defaults, and an annotation on its Pod lists them', async () => {
    await limit({ type: 'Container', max: { cpu: '1' }, defaultRequest: { cpu: '100m', memory: '64Mi' } });
    const { body } = await create();
    expect(body.spec.containers[0].resources).toEqual({
      requests: { cpu: '100m', memory: '64Mi' },
      limits: { cpu: '1' },
    });
    expect(body.metadata.annotations['kubernetes.io/limit-ranger']).toBe(
      'LimitRanger plugin set: cpu, memory request for container main; cpu limit for container main',
    );
  });

  it('at the maximum ratio of limit to request is admitted', async () => {
    await limit({ type: 'Container', maxLimitRequestRatio: { cpu: '2' } });
    expect((await create({ requests: { cpu: '100m' }, limits: { cpu: '200m' } })).status).toBe(201);
  });

  it.each<[object, object, string]>([
    [{ max: { cpu: '1' } }, { limits: { cpu: '2' } }, 'maximum cpu usage per Container is 1, but limit is 2'],
    [
      { min: { memory: '1Gi' } },
      { requests: { memory: '1Mi' } },
      'minimum memory usage per Container is 1Gi, but request is 1Mi',
    ],
    [
      { maxLimitRequestRatio: { cpu: '2' } },
      { requests: { cpu: '100m' }, limits: { cpu: '500m' } },
      'cpu max limit to request ratio per Container is 2, but provided ratio is 5.000000',
    ],
    [
      { maxLimitRequestRatio: { cpu: '2' } },
      { requests: { cpu: '100m' } },
      'cpu max limit to request ratio per Container is 2, but no limit is specified or limit is 0',
    ],
    [
      { maxLimitRequestRatio: { cpu: '2' } },
      { requests: { cpu: '0' }, limits: { cpu: '1' } },
      'cpu max limit to request ratio per Container is 2, but no request is specified or request is 0',
    ],
  ])('outside %j is refused', async (range, resources, message) => {
    await limit({ type: 'Container', ...range });
    const { status, body } = await create(resources);
    expect({ status, message: body.message }).toEqual({
      status: 403,
      message: `pods "p" is forbidden: ${message}`,
    });
  });
});

it('a request above the default limit is invalid', async () => {
  await limit({ type: 'Container', default: { memory: '32Mi' } });
  const { status, body } = await create({ requests: { memory: '64Mi' } });
  expect([status, body.message]).toEqual([
    422,
    'Pod "p" is invalid: spec.containers[0].resources.requests: Invalid value: "64Mi": must be less than or equal to memory limit of 32Mi',
  ]);
});

it('the defaults determine the QoS class', async () => {
  await limit({ type: 'Container', default: { cpu: '1', memory: '32Mi' } });
  expect((await create()).body.status.qosClass).toBe('Guaranteed');
});

it('a resize cannot leave the range', async () => {
  await limit({ type: 'Container', max: { cpu: '1' } });
  await create({ requests: { cpu: '100m' }, limits: { cpu: '500m' } });
  const resize = (cpu: string) => {
    const resources = { requests: { cpu: '100m' }, limits: { cpu } };
    return server.mergePatch(`${core}/pods/p/resize`, {
      spec: { containers: [{ name: 'main', image: 'busybox', resources }] },
    });
  };
  expect((await resize('2')).body.message).toContain('maximum cpu usage per Container is 1, but limit is 2');
  expect((await resize('1')).status).toBe(200);
});

it('a LimitRange also constrains whole Pods and the storage requests of claims', async () => {
  await limit(
    { type: 'Pod', max: { memory: '1Gi' } },
    { type: 'PersistentVolumeClaim', min: { storage: '2Gi' } },
  );
  expect((await create()).body.message).toBe(
    'pods "p" is forbidden: maximum memory usage per Pod is 1Gi.  No limit is specified',
  );
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const claim = await server.post(`${core}/persistentvolumeclaims`, { metadata: { name: 'c' }, spec });
  expect(claim.body.message).toBe(
    'persistentvolumeclaims "c" is forbidden: minimum storage usage per PersistentVolumeClaim is 2Gi, but request is 1Gi',
  );
});

it('a LimitRange whose min exceeds its max is rejected', async () => {
  const { body } = await limit({ type: 'Container', min: { cpu: '2' }, max: { cpu: '1' } });
  expect(body.message).toContain(
    'spec.limits[0].min[cpu]: Invalid value: "2": min value 2 is greater than max value 1',
  );
});
