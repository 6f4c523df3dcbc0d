/**
 * One simulated kubelet for all nodes. It uses only the Pod API, so it serves Gantry and Kubernetes alike. A
 * bound Pod becomes ready at once, a Job's Pod then succeeds, and a terminating Pod is removed.
 */
import { Pod } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { type ControllerDefinition, controller } from '../../client/controller.ts';

/** Returns how a running Pod ends, or undefined if it keeps running. */
export type PodEnd = (pod: Pod) => Promise<Phase | undefined> | Phase | undefined;

type Phase = 'Running' | 'Succeeded' | 'Failed';

export const endOfPod: PodEnd = ({ spec }) => (spec.restartPolicy === 'Always' ? undefined : 'Succeeded');

export function podKubelet(endOf: PodEnd = endOfPod): ControllerDefinition {
  let started = 0;
  return controller(Pod)
    .options({ name: 'kubelet', concurrency: 32 })
    .reconcile(async (pod, { client, clock }) => {
      const { metadata, spec, status } = pod;
      if (spec.nodeName === undefined) return;
      const report = (next: object): Promise<unknown> =>
        client
          .patch(Pod, metadata, { type: 'strategic', body: { status: next } }, { subresource: 'status' })
          .catch(undefinedIfNotFound);
      const now = timestamp(clock.now());
      if (metadata.deletionTimestamp !== undefined) {
        if (metadata.deletionGracePeriodSeconds === 0) return;
        const options = { gracePeriodSeconds: 0, preconditions: { uid: metadata.uid } };
        await client.delete(Pod, metadata, options).catch(undefinedIfNotFound);
      } else if (status.phase === 'Pending') {
        const ip = addressOf(++started);
        // Gantry does not take podIP from a Pod's status. It falls back to hostIP.
        const addresses = { podIP: ip, podIPs: [{ ip }], hostIP: ip, hostIPs: [{ ip }] };
        await report({ ...podStatusOf(pod, 'Running', now), startTime: now, ...addresses });
      } else if (status.phase === 'Running') {
        const end = await endOf(pod);
        if (end) await report(podStatusOf(pod, end, now));
      }
    });
}

function addressOf(index: number): string {
  return `10.${64 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}`;
}

export function podStatusOf({ spec }: Pod, phase: Phase, now: string): object {
  const ready = phase === 'Running';
  const exit = phase === 'Failed' ? { exitCode: 1, reason: 'Error' } : { exitCode: 0, reason: 'Completed' };
  const state = ready
    ? { running: { startedAt: now } }
    : { terminated: { ...exit, startedAt: now, finishedAt: now } };
  return {
    phase,
    conditions: [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: now }],
    containerStatuses: spec.containers.map(({ name, image }) => ({
      name,
      image,
      ready,
      restartCount: 0,
      state,
    })),
  };
}
