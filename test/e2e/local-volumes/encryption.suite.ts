/** Tests the main path of encrypted volumes. encrypted-volumes.test.ts follows one through its whole life. */
import { expect, it } from 'vitest';
import type { Secret } from '../../../api/kinds/resources.ts';
import { encryptedClass } from '../../kit/encrypted-class.ts';
import { eventually } from '../../kit/eventually.ts';
import { TestNamespace } from '../features/test-namespace.ts';
import type { LocalCluster } from '../local-cluster.ts';
import { claimOf, podWith } from '../volume-manifests.ts';
import { filesWith, keyForms } from './plain-text.ts';

export function encryptionSuite(cluster: LocalCluster, name: string): void {
  const [namespace, system] = [new TestNamespace(cluster, name), new TestNamespace(cluster, 'kube-system')];
  const keys = async () => keyForms(await system.list<Secret>('secrets'));

  it('stores neither data nor keys in plain form, also in a snapshot, and deletes the keys with the data', async () => {
    const pod = podWith('db', { persistentVolumeClaim: { claimName: 'data' } });
    await namespace.apply(encryptedClass, claimOf('data', 'encrypted', 'ReadWriteOnce'), pod);
    await namespace.waitFor('pod/db', 'condition=Ready');
    // The audit log records the command, so the command does not contain the marker itself.
    const script = 'm=$(printf %s-%s private marker); echo $m > /data/$m; sync /data /data/$m; cat /data/*';
    expect((await cluster.succeed('exec', 'db', '--', 'sh', '-ec', script)).stdout).toBe('private-marker');
    await namespace.output('volume', 'snapshot', 'data', '--as', 'copy');
    expect(await namespace.output('describe', 'pvc', 'data')).toMatch(/^Encrypted: +yes/m);

    const forms = await keys();
    expect(forms).toHaveLength(2 * 3);
    expect(await filesWith(['private-marker', ...forms], cluster.directory, cluster.runDirectory)).toEqual(
      [],
    );

    await namespace.output('delete', 'pod/db', 'volumesnapshot/copy', 'pvc/data');
    await eventually('the keys are deleted', async () => (await keys()).length === 0);
  });
}
