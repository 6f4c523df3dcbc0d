/**
 * The Job that runs the pods of a workload of Kubernetes: what a template of pods says, in a job's words. Pure.
 *
 * A pod means other things than a task that says the same: it has a network of its own where nodes can give one, and
 * the service account `default`.
 */
import { createHash } from 'node:crypto';
import { maxJobNameLength } from '../../api/kinds/jobs/job-labels.ts';
import { followAnnotation, workloadAnnotation } from '../../api/kinds/names.ts';
import { workloadText } from '../../api/kinds/pods/pod-owner.ts';
import { withGates } from '../../api/kinds/pods/pod-refusals.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { settingsAnnotation } from '../../api/kinds/tasks/task-settings.ts';
import type { PodTemplate } from '../../api/kinds/workloads/pod-template.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import { tiedTo } from '../job/node-fit.ts';

export { podHashLabel } from '../../api/kinds/workloads/versions.ts';

type JobSpec = NonNullable<Draft<Job>['spec']>;
type TaskSpec = Job['spec']['template']['spec'];

/** Label of pods that have no ReplicaSet: of which ControllerRevision they are. */
export const revisionLabel = 'controller-revision-hash';

/** What the job of a workload may be called: the second is for when somebody else has a job of the first. */
export function jobNamesOf({ kind, name }: { kind: string; name: string }): [string, string] {
  const first = jobNameOf(name);
  const suffix = `-${kind.toLowerCase()}`;
  return [first, `${first.slice(0, maxJobNameLength - suffix.length)}${suffix}`];
}

/** A long name, or one with dots, ends in a hash: two of them may begin alike. */
function jobNameOf(name: string): string {
  if (name.length <= maxJobNameLength && !name.includes('.')) return name;
  const hash = createHash('sha256').update(name).digest('hex').slice(0, 8);
  return `${name.replaceAll('.', '-').slice(0, maxJobNameLength - 9)}-${hash}`;
}

/** What of `spec.update` the workload asks for by annotation. */
export function followOf({ metadata }: KubeObject): { follow?: 'settings' } {
  return metadata.annotations?.[followAnnotation] === 'settings' ? { follow: 'settings' } : {};
}

export interface Wishes {
  /** Whose the pods are. */
  workload: KubeObject;
  /** Absent: one on every node. */
  replicas?: number;
  update: JobSpec['update'];
  template: PodTemplate;
  /** Whether every node can give tasks networks of their own. */
  haveNetworks: boolean;
}

export function jobSpecOf({ workload, replicas, update, template, haveNetworks }: Wishes): JobSpec {
  const size =
    replicas === undefined ? ({ type: 'PerNode' } as const) : ({ type: 'Service', replicas } as const);
  return { ...size, update, template: taskTemplateOf(belongingTo(workload, template), haveNetworks) };
}

/** So that the pods of the template say whose they are (api/kinds/pods/pod-owner.ts). */
export function belongingTo(workload: KubeObject, template: PodTemplate): PodTemplate {
  const annotations = { ...template.metadata.annotations, [workloadAnnotation]: workloadText(workload) };
  return { ...template, metadata: { ...template.metadata, annotations } };
}

/** What a template of pods means for tasks. */
export function taskTemplateOf({ metadata, spec }: PodTemplate, haveNetworks: boolean): JobSpec['template'] {
  const { securityContext = {}, dnsPolicy, nodeName, serviceAccount: _, ...rest } = withGates(spec);
  // Which state of its settings a job has is not for templates of pods to say: nobody asks who wrote them.
  const { labels = {}, annotations: { [settingsAnnotation]: _pins, ...annotations } = {} } = metadata;
  const placed = (taskSpec: TaskSpec): TaskSpec =>
    typeof nodeName === 'string' ? tiedTo(nodeName, taskSpec) : taskSpec;
  return {
    metadata: { labels, annotations },
    spec: placed({
      ...(haveNetworks ? { hostNetwork: false } : {}),
      serviceAccountName: 'default',
      ...rest,
      ...(Object.keys(securityContext).length > 0 ? { securityContext } : {}),
      ...(dnsPolicy === 'ClusterFirst' ? {} : { dnsPolicy }),
    } as TaskSpec),
  } as JobSpec['template'];
}
