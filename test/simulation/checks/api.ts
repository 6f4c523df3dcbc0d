/** R1, R2, R12 and R14, as clients of the API see them. */
import { ConfigMap, Task } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { adminUser } from '../../../cluster/testing/test-cluster.ts';
import { delay } from '../kernel/kernel.ts';
import { violate } from '../kernel/trace.ts';
import type { Users } from '../scenario/users.ts';
import { tenants, type World } from '../world/world.ts';

export function checkApi(world: World, users: Users): void {
  const client = world.network.client(adminUser);
  void checkWrites(world, users, client);
  void checkWatch(world, client);
  world.network.onServed.push(({ user, request: { method, path }, response: { status, body } }) => {
    if (status === 500) violate('R14 server error', `${method} ${path} failed: ${body}`);
    const other = tenants.includes(user.name) && tenants.find((name) => name !== user.name);
    if (!other || status >= 400 || path.includes('accessreviews')) return;
    if (
      path.includes(`/namespaces/${other}/`) ||
      (Buffer.isBuffer(body) && body.includes(`"namespace":"${other}"`))
    )
      violate('R12', `${user.name} reached namespace ${other} with ${method} ${path}`);
  });
}

function tolerate(error: unknown): undefined {
  if (!(error instanceof ApiError)) throw error;
}

/** Appends to a list with a patch that is not idempotent, so that both a lost and a repeated write show. */
async function checkWrites(world: World, users: Users, client: Client): Promise<void> {
  const key = { namespace: 'default', name: 'ledger' };
  await client.create(ConfigMap, { metadata: { ...key, finalizers: ['example.com/0'] } }).catch(tolerate);
  const acknowledged: string[] = [];
  for (let number = 1; number <= 30; number++) {
    await delay(10_000);
    const value = `example.com/${number}`;
    const body = [{ op: 'add', path: '/metadata/finalizers/-', value }];
    if (await client.patch(ConfigMap, key, { type: 'json', body }).catch(tolerate)) acknowledged.push(value);
    // A restore takes writes back on purpose.
    if (users.ran(/gantry restore/).length > 0) return;
    const stored = world.objects.get(ConfigMap, keyOf({ metadata: key }))?.metadata.finalizers ?? [];
    if (new Set(stored).size < stored.length || acknowledged.some((one) => !stored.includes(one)))
      violate('R1', `the writes ${acknowledged} were acknowledged, and the store has ${stored}`);
  }
}

/** Compares a watch, which resumes after each interruption, with the store's own history. */
async function checkWatch(world: World, client: Client): Promise<void> {
  let expected: { revision: number; key: string }[] = [];
  world.objects.onChange(Task, ({ before, after, revision }) =>
    expected.push({ revision, key: keyOf((after ?? before)!) }),
  );
  for (let resourceVersion: string | undefined; ; await delay(1000))
    try {
      if (resourceVersion === undefined) {
        resourceVersion = (await client.list(Task)).metadata.resourceVersion;
        expected = expected.filter(({ revision }) => revision > Number(resourceVersion));
      }
      const resumedAt: string | undefined = resourceVersion;
      for await (const { type, object } of client.watch(Task, { resourceVersion })) {
        resourceVersion = object.metadata.resourceVersion!;
        if (type === 'BOOKMARK') continue;
        // A watch that resumes at a revision with several events gets them all, because it may have missed some.
        const isNext = expected[0]?.key === keyOf(object) && expected[0].revision === Number(resourceVersion);
        if (resourceVersion === resumedAt && !isNext) continue;
        const next = expected.shift();
        if (!isNext)
          violate(
            'R2',
            `a watch delivered ${type} ${keyOf(object)} at ${resourceVersion} instead of ${JSON.stringify(next)}`,
          );
      }
    } catch (error) {
      tolerate(error);
      if (hasReason(error, 'Expired')) resourceVersion = undefined;
    }
}
