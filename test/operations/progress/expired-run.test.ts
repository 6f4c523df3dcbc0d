/** Tests following a run that `ttlSecondsAfterFinished: 0` deletes. The tests make the writes of its controller. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { BatchJob, Event, Job, type Resource } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { onClock, type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import type { Fetched } from '../../../operations/objects/object-source.ts';
import { followTogether } from '../../../operations/progress/follow-together.ts';

const metadata = { namespace: 'default', name: 'migrate' };
const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'main', image: 'shop:1' }] } };

let cluster: TestCluster;
/** The client of the follower. */
let client: Client;
beforeEach(async () => {
  cluster = await testCluster();
  ({ client } = cluster);
});
afterEach(() => cluster.stop());

describe.each([
  ['a batch/v1 Job', BatchJob, 'Completed'],
  ['a Gantry job', Job, 'JobComplete'],
])('%s with a TTL of 0', (_name, typed, completionReason) => {
  const resource = typed as unknown as Resource<AnyObject>;
  const create = () =>
    cluster.client.create(resource, { metadata, spec: { ttlSecondsAfterFinished: 0, template } });

  async function end(type?: 'Complete' | 'Failed'): Promise<void> {
    const time = '2026-01-01T00:00:00Z';
    const types = type === 'Complete' ? ['SuccessCriteriaMet', type] : ['FailureTarget', type];
    const conditions = types.map((each) => ({
      type: each,
      status: 'True',
      message: 'exit code 3',
      lastTransitionTime: time,
    }));
    const status = { conditions, startTime: time, ...(type === 'Complete' && { completionTime: time }) };
    if (type)
      await cluster.client.patch(
        resource,
        metadata,
        { type: 'merge', body: { status } },
        { subresource: 'status' },
      );
    await cluster.client.delete(resource, metadata, { propagationPolicy: 'Background' });
  }

  function follow(object: AnyObject, onUpdate: (text: string) => void = () => {}): Promise<void> {
    const { clock } = cluster;
    const context = { client, clock, signal: new AbortController().signal };
    return followTogether(context, [{ resource, object } as Fetched], { timeoutMs: 600_000, onUpdate });
  }

  // Public case 74
  it('succeeds if it completes and is deleted between two checks', async () => {
    const object = await create();
    let following!: Promise<void>;
    await new Promise((resolve) => {
      following = follow(object, resolve);
    });
    await end('Complete');
    await expect(onClock(cluster.clock, following)).resolves.toBeUndefined();
  });

  it('succeeds if it was gone before the first check', async () => {
    const object = await create();
    await end('Complete');
    await expect(follow(object)).resolves.toBeUndefined();
  });

  it.each([
    ['Failed', 'failed: exit code 3'],
    [undefined, 'migrate was deleted'],
  ] as const)('fails if it was deleted in the state %s', async (type, message) => {
    const object = await create();
    await end(type);
    await expect(follow(object)).rejects.toThrow(message);
  });

  it('is judged by its events once the history of its changes is gone', async () => {
    const object = await create();
    await end('Complete');
    client = interceptClient(client, {
      stream: () => {
        throw new ApiError('Expired', 'too old resource version');
      },
    });
    await expect(follow(object)).rejects.toThrow('migrate was deleted');
    const involvedObject = { ...metadata, kind: 'Job', uid: object.metadata.uid! };
    await cluster.client.create(Event, {
      metadata,
      involvedObject,
      type: 'Normal',
      reason: completionReason,
    });
    await expect(follow(object)).resolves.toBeUndefined();
  });
});
