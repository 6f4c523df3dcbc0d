/**
 * Runs several suites, one after the other, on a cluster that their test file starts once. A suite is a function in
 * a `*.suite.ts` file beside that test file.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe } from 'vitest';
import { editKubeconfig } from '../../client/access/kubeconfig-file.ts';
import { TestNamespace } from './features/test-namespace.ts';
import type { LocalCluster } from './local-cluster.ts';

/**
 * Runs the suite in a new namespace, which is the kubeconfig's current one until the next `gantry up`. Afterwards,
 * deletes every new namespace and storage class. The suite itself undoes its other changes, unless it is the last.
 */
export function suiteOn(
  cluster: LocalCluster,
  namespace: string,
  suite: (cluster: LocalCluster, namespace: string) => void,
): void {
  describe(namespace, () => {
    let before: string[] | undefined;
    beforeAll(async () => {
      before = await namespacesAndClasses(cluster);
      await TestNamespace.create(cluster, namespace);
      await editKubeconfig(cluster.environment['KUBECONFIG']!, (document) => {
        document.setIn(['contexts', 0, 'context', 'namespace'], namespace);
        return true;
      });
    });
    afterAll(async () => {
      // The last suite may test `gantry down`.
      if (before && existsSync(join(cluster.directory, 'cluster.json'))) await deleteAllBut(cluster, before);
    });
    suite(cluster, namespace);
  });
}

async function namespacesAndClasses(cluster: LocalCluster): Promise<string[]> {
  const names = await new TestNamespace(cluster, 'default').output(
    'get',
    'namespaces,storageclasses',
    '-o',
    'name',
  );
  return names.split('\n');
}

async function deleteAllBut(cluster: LocalCluster, kept: readonly string[]): Promise<void> {
  const added = (await namespacesAndClasses(cluster)).filter((name) => !kept.includes(name));
  const startDeleting = (...args: string[]) =>
    cluster.succeed('delete', ...args, '--ignore-not-found', '--wait=false');
  await startDeleting(...added);
  // Most test programs ignore SIGTERM, and would use their whole grace period.
  for (const [kind, name = ''] of added.map((each) => each.split('/')))
    if (kind === 'namespace') await startDeleting('tasks', '--all', '--now', '-n', name);
  await cluster.succeed('wait', ...added, '--for=delete', '--timeout=180s');
}
