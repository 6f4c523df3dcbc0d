/** Reads from a member cluster what the pods of a dispatched job are doing. It works for Gantry and Kubernetes. */
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Job, Pod, type Task } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { memberClient } from '../fleet/member-client.ts';
import type { Evidence } from './diagnosis.ts';
import { readEvents } from './evidence.ts';
import { withoutProgramText } from './redaction.ts';

const maxPods = 5;
const worstFirst = ['Failed', 'Unknown', 'Pending', 'Running', 'Succeeded'];

export async function readMemberEvidence(
  job: Job,
  { client: hub, clock }: { client: Client; clock: Clock },
): Promise<Evidence[]> {
  const { namespace, name } = job.metadata;
  const { cluster = '', apiVersion, uid } = job.status.dispatch ?? {};
  const client = memberClient(hub, cluster);
  const labelSelector = apiVersion === Job.apiVersion ? `${jobNameLabel}=${name}` : `controller-uid=${uid}`;
  const [{ items }, events] = await Promise.all([
    client.list(Pod, { namespace, labelSelector }),
    readEvents({ ...job, metadata: { namespace, name, uid } }, '', { client, clock }),
  ]);
  const rank = ({ status }: Pod): number => worstFirst.indexOf(status.phase ?? '');
  const lines = items
    .sort((left, right) => rank(left) - rank(right))
    .slice(0, maxPods)
    .map(podLine);
  return [
    {
      type: 'Events',
      title: `Pods in member cluster ${cluster}`,
      lines: lines.length > 0 ? lines : ['none'],
    },
    ...(events.lines.length > 0 ? [{ ...events, lines: events.lines.map(withoutProgramText) }] : []),
  ];
}

/** Describes a pod without its program's output, because the member's Secrets are not available for redaction. */
function podLine(pod: Pod): string {
  const {
    phase,
    conditions,
    initContainerStatuses = [],
    containerStatuses = [],
  } = pod.status as Task['status'];
  const scheduled = conditionOf(conditions, 'PodScheduled');
  const containers = [...initContainerStatuses, ...containerStatuses].flatMap(
    ({ name, state: { waiting, terminated } }) => {
      if (terminated?.exitCode)
        return `container ${name} exited with code ${terminated.exitCode} (${terminated.reason})`;
      return waiting ? `container ${name} is waiting (${waiting.reason})` : [];
    },
  );
  return [
    `${pod.metadata.name} is ${phase}`,
    ...(scheduled?.status === 'False' ? [scheduled.message] : containers),
  ].join(': ');
}
