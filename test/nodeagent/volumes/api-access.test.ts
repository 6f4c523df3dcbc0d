/** Tests API access from tasks: token caching and renewal, and the variables and mounts that clients use. */
import { beforeEach, describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import type { NodeFacts } from '../../../nodeagent/node/node-facts.ts';
import { ApiAccess, apiAccessMounts, hasApiAccess } from '../../../nodeagent/volumes/api-access.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const own = record(task({ spec: { serviceAccountName: 'robot' } }));
const tokenRequest = { expirationSeconds: 1000 };

let asked: { path: string; options: { body?: unknown } }[] = [];
let isDown = false;
let clock: VirtualClock;
let access: ApiAccess;
beforeEach(() => {
  asked = [];
  isDown = false;
  clock = new VirtualClock();
  const raw = async (path: string, options = {}): Promise<unknown> => {
    asked.push({ path, options });
    if (isDown) throw new Error('the API server is down');
    return { status: { token: `token ${asked.length}` } };
  };
  const server = 'https://10.0.0.1:6443';
  access = new ApiAccess({ client: { raw }, server, certificateAuthority: 'CA', clock });
});

describe('a service account token', () => {
  it('is requested once, bound to the task, and renewed after 80% of its lifetime', async () => {
    expect(await access.token(own, tokenRequest)).toBe('token 1');
    await clock.advance(799_000);
    expect(await access.token(own, tokenRequest)).toBe('token 1');
    await clock.advance(2_000);
    expect(await access.token(own, tokenRequest)).toBe('token 2');
    const { namespace, name, uid } = own.task.metadata;
    expect(asked[0]?.path).toBe(`/api/v1/namespaces/${namespace}/serviceaccounts/robot/token`);
    expect(asked[0]?.options.body).toMatchObject({
      spec: { expirationSeconds: 1000, boundObjectRef: { kind: 'Pod', name, uid } },
    });
  });

  it('leaves the cache with its task', async () => {
    await access.token(own, tokenRequest);
    await access.token({ ...own, uid: 'another' }, tokenRequest);
    access.forget(own.uid);
    await access.renewTokens();
    expect(asked).toHaveLength(3);
  });

  it('differs for each audience and task', async () => {
    const other = { ...own, uid: 'another' };
    const tokens = [
      await access.token(own, tokenRequest),
      await access.token(own, { ...tokenRequest, audience: 'vault' }),
      await access.token(other, tokenRequest),
    ];
    expect(new Set(tokens).size).toBe(3);
  });

  it('is requested again after a failed request', async () => {
    isDown = true;
    await expect(access.token(own, tokenRequest)).rejects.toThrow('the API server is down');
    isDown = false;
    expect(await access.token(own, tokenRequest)).toBe('token 2');
  });
});

it('clients find the address of the API in the environment', () => {
  expect(access.variables).toMatchObject({
    KUBERNETES_SERVICE_HOST: '10.0.0.1',
    KUBERNETES_SERVICE_PORT: '6443',
  });
});

it.each([
  [true, { serviceAccountName: 'robot' }],
  [false, { serviceAccountName: 'robot', automountServiceAccountToken: false }],
  [false, {}],
])('automatic token mounting is %s for a task with %j', (expected, spec) => {
  const node = { apiAccess: access, cgroups: {} } as NodeFacts;
  expect(hasApiAccess(node, spec)).toBe(expected);
  expect(hasApiAccess({ apiAccess: access }, spec)).toBe(false);
});

it("a container's own mount at the token path takes precedence", () => {
  const mountPath = '/var/run/secrets/kubernetes.io/serviceaccount';
  expect(apiAccessMounts({})).toMatchObject([{ mountPath, readOnly: true }]);
  expect(apiAccessMounts({ volumeMounts: [{ name: 'v', mountPath, readOnly: true }] })).toEqual([]);
});
