/** The manifests of the tests of applications, and a function that finishes their rollouts as the job controller would. */
import { Job } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';

export const object = (apiVersion: string, kind: string, name: string, fields: object = {}) => ({
  apiVersion,
  kind,
  metadata: { name },
  ...fields,
});

export const service = (name: string, image: string, spec: object = {}) =>
  object('gantry.dev/v1', 'Job', name, {
    spec: { type: 'Service', template: { spec: { containers: [{ name: 'main', image }] } }, ...spec },
  });

export const settings = (data: object) => object('v1', 'ConfigMap', 'settings', { data });

export const claim = (name: string) =>
  object('v1', 'PersistentVolumeClaim', name, {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });

export const list = (...items: object[]) => ({ apiVersion: 'v1', kind: 'List', items });

export const imageOf = async (client: Client, name: string, namespace = 'default') =>
  (await client.get(Job, { namespace, name })).spec.template.spec.containers[0]?.image;

/** The tag of a job's image decides: `bad` gets stuck, `reverts` rolls itself back, `slow` stays under way. */
export async function finishRollouts(client: Client, nowMs: number): Promise<void> {
  for (const { metadata, spec, status } of (await client.list(Job)).items) {
    if (status.observedGeneration === metadata.generation) continue;
    const tag = spec.template.spec.containers[0]?.image?.split(':')[1] ?? '';
    const conditions: Record<string, object> = {
      bad: {
        type: 'Progressing',
        status: 'False',
        reason: 'ProgressDeadlineExceeded',
        message: 'no task became ready',
      },
      reverts: {
        type: 'Reverted',
        status: 'True',
        message: 'too many errors',
        observedGeneration: metadata.generation,
      },
      slow: { type: 'Progressing', status: 'True', reason: 'Updating' },
    };
    const condition =
      spec.type === 'Batch'
        ? { type: tag === 'bad' ? 'Failed' : 'Complete', status: 'True', message: 'exit code 3' }
        : (conditions[tag] ?? { type: 'Progressing', status: 'True', reason: 'NewTasksAvailable' });
    const lastTransitionTime = new Date(nowMs).toISOString().replace(/\.\d+/, '');
    const body = {
      status: { observedGeneration: metadata.generation, conditions: [{ ...condition, lastTransitionTime }] },
    };
    await client.patch(Job, metadata, { type: 'merge', body }, { subresource: 'status' }).catch(() => {});
  }
}
